using System.Collections;
using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Net;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using RaftKv.Cli;
using RaftKv.Coordination;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: docs/using/partitions.md.</summary>
public sealed class PartitionServiceTests : IDisposable
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly TemporaryFolder _folder = new();
    private readonly ConcurrentQueue<PartitionOwnership> _calls = new();

    [Theory]
    [InlineData("a/b", 4, 10, 1, "name 'a/b' is invalid")]
    [InlineData("a", 0, 10, 1, "is 0, but must be 1 to 4096")]
    [InlineData("a", 4, 0, 1, "TimeToLive")]
    [InlineData("a", 4, 10, 0, "StopTimeout")]
    [InlineData("taken", 4, 10, 1, "already has partitions")]
    public void An_invalid_registration_is_refused(string name, int count, int timeToLive, int stopTimeout, string error)
    {
        RaftKvBuilder builder = new RaftKvBuilder(new ServiceCollection()).AddPartitions<Worker>("taken", 1);
        PartitionOptions options = new() { TimeToLive = TimeSpan.FromSeconds(timeToLive), StopTimeout = TimeSpan.FromSeconds(stopTimeout) };

        ArgumentException refused = Assert.Throws<ArgumentException>(() => builder.AddPartitions<Worker>(name, count, options));

        Assert.Contains(error, refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_suspended_replica_takes_no_share_and_its_health_check_says_so()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using TestHost host =
            await StartAsync(store, "suspended", 4, RunUntilCanceledAsync, new() { ["RaftKv:SuspendBackgroundWork"] = "true" });

        await Until.True(() => host.Log.LinesOf(340).Length == 1, "the suspension is logged");

        await UntilHealthAsync(host, HealthStatus.Degraded, "SuspendBackgroundWork");
        Assert.Equal((0, 0), (_calls.Count, await store.CountAsync(KeyRange.All)));
    }

    [Fact]
    public async Task Different_counts_and_a_failing_partition_degrade_the_health_check_and_appear_in_the_metrics()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using TestHost first = await StartAsync(store, "measured", 4, FailPartitionTwoAsync);
        await UntilHealthAsync(first, HealthStatus.Degraded, "Partition 2: IOException: No device.");

        await Until.True(() => Measure() is var values && values["owned"] == 4 && values["failures"] > 0, "the failure is counted");
        Assert.Equal([1L, 0, 4, 0], ((string[])["failing", "unowned", "acquired", "disagreeing_replicas"]).Select(name => Measure()[name]));
        await using TestHost second = await StartAsync(store, "measured", 6, RunUntilCanceledAsync);

        await UntilHealthAsync(first, HealthStatus.Degraded, "disagree about the count");
        await UntilHealthAsync(second, HealthStatus.Degraded, "Only those with 4 run partitions");
        Assert.Equal(1, Measure()["disagreeing_replicas"]);
        Assert.False(first.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested);
        await first.Host.StopAsync();
        await UntilHealthAsync(second, HealthStatus.Healthy, "owns 6 of 6");
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_method_that_ignores_its_token_loses_its_partition_after_a_timeout_and_cannot_commit(bool isShutdownTimeout)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using TestHost first = await StartAsync(
            store, "deaf", 1, static (_, _) => new TaskCompletionSource().Task,
            stopTimeout: isShutdownTimeout ? Hour : TimeSpan.FromMilliseconds(50));
        await Until.True(() => _calls.Count == 1, "the first replica runs the partition");
        await using TestHost second = await StartAsync(store, "deaf", 1, RunUntilCanceledAsync);

        await first.Host.StopAsync(new CancellationToken(isShutdownTimeout));

        await Until.True(() => _calls.Count == 2, "the second replica runs the partition");
        Assert.True(_calls.First().Lost.IsCancellationRequested);
        await Assert.ThrowsAsync<RaftKvException>(async () => await _calls.First().TransactAsync(Transaction.Always(Operation.Put("late", ""))));
        Assert.Equal(isShutdownTimeout ? 0 : 1, first.Log.LinesOf(657).Length);
    }

    [Fact]
    public async Task The_primitive_cancels_its_methods_and_throws_when_its_store_is_closed()
    {
        KeyValueStore store = await TestHost.OpenStoreAsync();
        Task running = store.Partitions.RunAsync("closed", 2, (partition, lost) => RecordAsync(partition, RunUntilCanceledAsync, lost));
        await Until.True(() => _calls.Count >= 2, "the partitions run");

        await store.DisposeAsync();

        Assert.Equal(RaftKvError.Stopped, (await Assert.ThrowsAsync<RaftKvException>(() => running)).Error);
        Assert.All(_calls, static partition => Assert.True(partition.Lost.IsCancellationRequested));
    }

    [Long]
    [Fact]
    public async Task In_a_restored_store_the_partitions_of_the_original_replicas_expire_and_get_higher_tokens()
    {
        using MemoryStream backup = new();
        await using (KeyValueStore original = await TestHost.OpenStoreAsync())
        {
            await using TestHost old = await StartAsync(original, "restored", 3, RunUntilCanceledAsync, timeToLive: TimeSpan.FromSeconds(3));
            await UntilHealthAsync(old, HealthStatus.Healthy, "owns 3 of 3");
            await original.BackupAsync(backup);
        }
        long lastToken = _calls.Select(static partition => partition.FencingToken).DefaultIfEmpty().Max();
        KeyValueStoreOptions options = new() { DataDirectory = Path.Combine(_folder.Path, "data"), ClusterId = "restored" };
        backup.Position = 0;
        StoreRecovery.Restore(options, backup);

        await using KeyValueStore restored = await KeyValueStore.OpenAsync(options);
        await using TestHost host = await StartAsync(restored, "restored", 3, RunUntilCanceledAsync);

        await Until.True(() => _calls.Count(partition => partition.IsHeld && partition.FencingToken > lastToken) == 3, "all partitions run");
    }

    [Long]
    [Theory, InlineData(false), InlineData(true)]
    public async Task The_doctor_and_the_tool_show_partitions_and_the_tool_pauses_and_restarts_them(bool usesEtcdApi)
    {
        Requires.Tls();
        IPEndPoint peer = FreePorts.Pick(1)[0];
        Dictionary<string, string?> settings = new()
        {
            ["RaftKv:NodeId"] = "1", ["RaftKv:Members:1"] = $"{peer}", ["RaftKv:Listen"] = $"{peer}", ["RaftKv:SharedSecret"] = HttpCluster.Secret,
            ["RaftKv:RequestTimeout"] = TestHost.RequestTime, ["RaftKv:LogSegmentBytes"] = "1048576",
        };
        await using TestHost host = TestHost.Build(_folder, settings, builder => builder.AddRaftKv()
            .AddPartitions<Worker>("poller", 4, new PartitionOptions { TimeToLive = Hour })
            .Services.AddScoped(_ => NewWorker(FailPartitionTwoAsync)));
        await host.Host.StartAsync();
        await using EtcdPort port = await EtcdPort.OpenAsync(host.Store, host.Log);
        string[] cluster = usesEtcdApi ? [$"--endpoints={port.Url}"] : [$"--peers={peer}", $"--secret={HttpCluster.Secret}"];

        await UntilOutputAsync("partitions list", "poller +failing +4 +1 +0 +1 +IOException: No device");
        await UntilOutputAsync("partitions owners poller", "active +4 +4 +0-3\n(.*\n)+2 .* IOException: No device");
        Assert.Contains("The partition set 'poller' has 1 failing partition", await RunAsync("doctor --skip-hashes", 3), StringComparison.Ordinal);
        Assert.Contains("Check the name", await RunAsync("partitions pause polar", 1), StringComparison.Ordinal);
        Assert.Contains("'4' is not one of the 4", await RunAsync("partitions restart poller 4 --yes", 1), StringComparison.Ordinal);
        await RunAsync("partitions restart poller 1 --yes", 0);
        await Until.True(() => _calls.Count(static partition => partition.Index == 1) == 2, "the partition starts again");
        await RunAsync("partitions pause poller", 0);
        await UntilOutputAsync("partitions list", "poller +paused +4 +1 +4");
        Assert.DoesNotContain(_calls, static partition => partition.IsHeld);
        await RunAsync("partitions resume poller", 0);
        await UntilOutputAsync("partitions owners poller -o json", "\"owned\": ?4");
        foreach (string operation in (string[])["pause", "resume", "restart"])
            Assert.Matches($"via=tool .*partitions-{operation}|partitions-{operation} .*via=tool", string.Join('\n', host.Log.Lines));

        Task UntilOutputAsync(string command, string pattern) => Until.True(async () => Regex.IsMatch(await RunAsync(command, 0), pattern), pattern);

        async Task<string> RunAsync(string command, int exitCode)
        {
            using StringWriter output = new() { NewLine = "\n" };
            int ended = await CommandLine.RunAsync("raftkv", [.. command.Split(' '), .. cluster], new(output, output, new Hashtable(), default));
            Assert.True(ended == exitCode, $"raftkv {command} ended with {ended}:\n{output}");
            return $"{output}";
        }
    }

    public void Dispose() => _folder.Dispose();

    private static Task RunUntilCanceledAsync(PartitionOwnership partition, CancellationToken lost) =>
        Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, lost);

    private static Task FailPartitionTwoAsync(PartitionOwnership partition, CancellationToken lost) =>
        partition.Index == 2 ? throw new IOException("No device.") : RunUntilCanceledAsync(partition, lost);

    private static Task UntilHealthAsync(TestHost host, HealthStatus status, string text) => Until.True(
        async () => (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries.Single().Value is var entry
            && entry.Status == status && entry.Description!.Contains(text, StringComparison.Ordinal),
        $"the check is {status}: {text}");

    // The largest value of each instrument among the replicas.
    private static Dictionary<string, long> Measure()
    {
        Dictionary<string, long> values = [];
        using MeterListener listener = new();
        listener.InstrumentPublished = static (instrument, self) =>
        {
            if (instrument.Meter is { Name: "RaftKv.Partitions", Tags: { } tags } && tags.Contains(new("raftkv.partitions", "measured")))
                self.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<int>((instrument, value, _, _) => Record(instrument, value));
        listener.SetMeasurementEventCallback<long>((instrument, value, _, _) => Record(instrument, value));
        listener.Start();
        listener.RecordObservableInstruments();
        return values;

        void Record(Instrument instrument, long value)
        {
            string name = instrument.Name["raftkv.partitions.".Length..];
            values[name] = Math.Max(value, values.GetValueOrDefault(name));
        }
    }

    private Task RecordAsync(PartitionOwnership partition, Func<PartitionOwnership, CancellationToken, Task> work, CancellationToken lost)
    {
        _calls.Enqueue(partition);
        return work(partition, lost);
    }

    private Worker NewWorker(Func<PartitionOwnership, CancellationToken, Task> work) => new((partition, lost) => RecordAsync(partition, work, lost));

    private async Task<TestHost> StartAsync(
        IKeyValueStore store, string name, int count, Func<PartitionOwnership, CancellationToken, Task> work,
        Dictionary<string, string?>? settings = null, TimeSpan? stopTimeout = null, TimeSpan? timeToLive = null)
    {
        PartitionOptions options = new() { TimeToLive = timeToLive ?? Hour, StopTimeout = stopTimeout ?? Hour };
        TestHost host = TestHost.Build(_folder, settings ?? [], builder =>
            new RaftKvBuilder(builder.Services.AddSingleton(store).AddScoped(_ => NewWorker(work)).AddHealthChecks().Services)
                .AddPartitions<Worker>(name, count, options));
        await host.Host.StartAsync();
        return host;
    }

    private sealed class Worker(Func<PartitionOwnership, CancellationToken, Task> work) : IPartitionWorker
    {
        public Task RunAsync(PartitionOwnership partition, CancellationToken cancellationToken) => work(partition, cancellationToken);
    }
}

using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Text.Json.Serialization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using OpenTelemetry;
using OpenTelemetry.Trace;
using RaftKv.Client;
using RaftKv.Coordination;
using RaftKv.Etcd;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests;

/// <summary>What jobs, queue handlers and leader services have in common. The tests run alone, because a tracer sees the whole process.</summary>
[Collection(nameof(BackgroundWorkTests))]
[CollectionDefinition(nameof(BackgroundWorkTests), DisableParallelization = true)]
public sealed partial class BackgroundWorkTests : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private WebApplication? _server;

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_suspended_replica_starts_no_job_handler_or_leader_service(bool isClient)
    {
        await using TestHost host = await StartAsync(isClient, new() { ["RaftKv:SuspendBackgroundWork"] = "true" });
        IKeyValueStore store = host.Services.GetRequiredService<IKeyValueStore>();
        await store.Queues.EnqueueAsync("charges", 1, Json.Default.Int32);

        await Until.True(
            () => Calls(host) > 0 || host.Log.Lines.Count(static line => line.Contains("is suspended", StringComparison.Ordinal)) == 3,
            "all three have started");
        await host.Host.StopAsync();

        Assert.Equal(0, Calls(host));
    }

    [Theory]
    [InlineData("SuspendBackgroundWrok", true)]
    [InlineData("SuspendBackgroundWorks", true)]
    [InlineData("Suspend", true)]
    [InlineData("DisableBackgroundWork", true)]
    [InlineData("Backup:Folder", false)]
    [InlineData("TenantPrefix", false)]
    public async Task An_application_without_a_default_store_reports_a_misspelled_suspension(string key, bool isReported)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using TestHost host = TestHost.Build(_folder, new() { [$"RaftKv:{key}"] = "true" }, builder =>
            new RaftKvBuilder(builder.Services.AddSingleton<IKeyValueStore>(store)).AddJob<IdleJob>("idle", TimeSpan.FromDays(1)));

        Exception? failure = await Record.ExceptionAsync(() => host.Host.StartAsync());

        Assert.Equal(isReported ? $"RaftKv:{key} is not a RaftKv option. Did you mean SuspendBackgroundWork?" : null, failure?.Message);
    }

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task No_run_or_leadership_starts_once_the_application_begins_to_stop(bool isClient)
    {
        await using TestHost host = await StartAsync(isClient, []);
        IKeyValueStore store = host.Services.GetRequiredService<IKeyValueStore>();
        await Until.True(async () => await CountAsync() == 2, "both have registered");

        // The host stops its services only after the web server has drained, which an open stream delays.
        host.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
        int calls = Calls(host);
        await store.DeleteAsync(KeyRange.Prefix("services/"));
        Task service = host.Services.GetRequiredService<Worker>().ExecuteTask!;

        await Until.True(async () => (service.IsCompletedSuccessfully && await CountAsync() == 0) || Calls(host) > calls + 5, "both have left");
        Assert.Equal(0, await CountAsync());

        async Task<long> CountAsync() =>
            await store.CountAsync(KeyRange.Prefix("raftkv/jobs/report/replicas/")) + await store.CountAsync(KeyRange.Prefix("services/"));
    }

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Each_run_starts_a_trace_and_background_calls_start_none(bool isClient)
    {
        using Recorder recorder = new();
        using TracerProvider traces = Sdk.CreateTracerProviderBuilder().AddSource("RaftKv.*", "Grpc.Net.Client", "System.Net.Http")
            .AddProcessor(recorder).Build();

        await using (TestHost host = await StartAsync(isClient, []))
            await Until.True(() => Calls(host) > 30, "leases have been renewed");

        Activity[] roots = [.. recorder.Spans.Where(static span => span.ParentId is null)];
        string[] others = [.. roots.Where(static span => span.DisplayName is not ("job report" or "lead"))
            .Select(static span => $"{span.DisplayName} {span.GetCustomProperty("origin")}").Distinct()];
        Assert.True(others.Length == 0, string.Join('\n', others));
        Assert.Contains(roots, static span => span.DisplayName == "lead");
        Assert.Contains(recorder.Spans, static span => span.Parent?.GetTagItem("raftkv.job.name") is "report");
    }

    public async ValueTask DisposeAsync()
    {
        if (_server is not null)
        {
            await _server.StopAsync();
            await _server.DisposeAsync();
        }
        _folder.Dispose();
    }

    private static int Calls(TestHost host) => host.Services.GetRequiredService<Worker>().Calls;

    private async Task<TestHost> StartAsync(bool isClient, Dictionary<string, string?> settings)
    {
        settings["RaftKv:Client:EndPoints"] = isClient ? await StartServerAsync() : null;
        settings["RaftKv:Client:RequestTimeout"] = settings["RaftKv:RequestTimeout"] = TestHost.RequestTime;
        (settings["RaftKv:LogSegmentBytes"], settings["RaftKv:Backup:Folder"]) = ("65536", Path.Combine(_folder.Path, "backups"));
        TestHost host = TestHost.Build(_folder, settings, builder =>
        {
            builder.Services.AddSingleton<Worker>().AddHostedService(static provider => provider.GetRequiredService<Worker>());
            (isClient ? new RaftKvBuilder(builder.Services.AddRaftKvClient()) : builder.AddRaftKv())
                .AddLiveConfiguration(builder.Configuration).AddDistributedCache()
                .AddJob<Worker>("report", TimeSpan.FromMilliseconds(100)).AddQueueHandler<int, Worker>("charges", Json.Default.Int32);
        });
        await host.Host.StartAsync();
        return host;
    }

    private async Task<string> StartServerAsync()
    {
        IPEndPoint address = FreePorts.Pick(1)[0];
        WebApplicationBuilder builder = WebApplication.CreateBuilder();
        builder.Logging.ClearProviders();
        builder.AddRaftKv(static options => (options.InMemory, options.RequestTimeout) = (true, Until.WaitLimit))
            .Services.AddEtcdApi().AddEtcdServer(address);
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        _server = builder.Build();
        await _server.StartAsync();
        return $"{address}";
    }

    internal sealed class Worker(IKeyValueStore store) : LeaderBackgroundService(store), IScheduledJob, IQueueHandler<int>
    {
        private static readonly ActivitySource Source = new("RaftKv.Tests");

        private int _calls;

        public int Calls => Volatile.Read(ref _calls);

        public Task RunAsync(JobRun run, CancellationToken cancellationToken) =>
            Store.PutAsync("calls", $"{Interlocked.Increment(ref _calls)}", cancellationToken: cancellationToken).AsTask();

        public Task HandleAsync(QueueDelivery<int> delivery, CancellationToken cancellationToken) =>
            Task.FromResult(Interlocked.Increment(ref _calls));

        protected override Task LeadAsync(Leadership leadership, CancellationToken stoppingToken)
        {
            Source.StartActivity("lead")?.Dispose();
            Interlocked.Increment(ref _calls);
            return Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, stoppingToken);
        }
    }

    [JsonSerializable(typeof(int))]
    internal sealed partial class Json : JsonSerializerContext;

    private sealed class Recorder : BaseProcessor<Activity>
    {
        public ConcurrentQueue<Activity> Spans { get; } = new();

        public override void OnStart(Activity data)
        {
            IEnumerable<Type?> callers = new StackTrace().GetFrames().Select(static frame => frame.GetMethod()?.DeclaringType)
                .Where(static type => type is { IsNested: false, Namespace: ['R', ..] });
            data.SetCustomProperty("origin", string.Join(" < ", callers.Select(static type => type!.Name).Distinct()));
            if (data.Recorded)
                Spans.Enqueue(data);
        }
    }

    internal sealed class IdleJob : IScheduledJob
    {
        public Task RunAsync(JobRun run, CancellationToken cancellationToken) => Task.CompletedTask;
    }
}

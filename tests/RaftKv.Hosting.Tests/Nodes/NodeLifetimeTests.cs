using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using RaftKv.Node;

namespace RaftKv.Hosting.Tests.Nodes;

/// <summary>One application opens, checks and closes its custom state machine, and runs its leader jobs.</summary>
public sealed class NodeLifetimeTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task A_node_opens_on_demand_beside_a_store_and_keeps_its_state_across_a_restart()
    {
        Tally machine;
        await using (TestHost first = Build(static node => node.Services.AddRaftKv().Services.AddHealthChecks().AddRaftKv()))
        {
            byte[] command = Tally.Add(5);
            Task proposal = first.Host.GetTally().ProposeAsync(command).AsTask();
            Array.Clear(command);
            await proposal;
            await first.Host.StartAsync();
            foreach (string tag in new[] { "live", "ready", "quorum" })
                await first.Host.WaitUntilHealthyAsync(tag);
            Assert.Equal(6, (await first.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries.Count);
            machine = await first.Host.GetTally().GetMachineAsync();
        }
        await using TestHost second = Build();

        Assert.Equal(5, (await second.Host.GetTally().GetMachineAsync()).Total);
        Assert.Equal(1, machine.Disposals);
    }

    [Fact]
    public async Task A_forced_member_starts_under_its_new_name()
    {
        await using (TestHost old = Build(null, ("DataDirectory", "member")))
            await old.Host.GetTally().ProposeAsync(Tally.Add(5));

        await using (TestHost command = Build(null, ("DataDirectory", "member")))
            ClusterRecovery.ForceNewCluster(command.Host.GetTally().Options, "forced", machineApplied: null);

        await using TestHost forced = Build(null, ("DataDirectory", "member"), ("ClusterId", "forced"));
        Assert.Equal(5, await forced.Host.ReadTotalAsync());
    }

    [Fact]
    public async Task A_damaged_checkpoint_calls_the_factory_again_and_both_machines_are_disposed_of()
    {
        await using (TestHost first = Build(null, ("DataDirectory", "member")))
        {
            await first.Host.GetTally().ProposeAsync(Tally.Add(5));
            await (await first.Host.GetTally().GetNodeAsync()).BackupAsync(Stream.Null);
        }
        await File.WriteAllTextAsync(Directory.GetFiles(Path.Combine(_folder.Path, "member", "store")).Single(), "damage");
        List<Tally> machines = [];

        await using (TestHost second = TestHost.Build(
            _folder, TallyHosts.Settings(("DataDirectory", "member")), builder => builder.AddRaftNode((_, _) =>
            {
                machines.Add(new Tally());
                return machines[^1];
            })))
        {
            Assert.Equal(5, await second.Host.ReadTotalAsync());
        }

        Assert.Equal([1, 1], machines.Select(static machine => machine.Disposals));
    }

    [Long]
    [Fact]
    public async Task With_KeepsTrying_a_factory_that_throws_is_reported_and_called_again()
    {
        TaskCompletionSource repaired = new();
        await using TestHost host = TestHost.Build(
            _folder, TallyHosts.Settings(("KeepsTrying", "true"), ("RequestTimeout", "00:00:00.2")),
            builder => builder.AddRaftNode((_, _) => repaired.Task.IsCompleted ? new Tally() : throw new IOException("no database")));
        await host.Host.StartAsync();
        await WaitForEventAsync(host, 422);

        RaftKvException failure = await Assert.ThrowsAsync<RaftKvException>(async () => await host.Host.GetTally().ProposeAsync(Tally.Add(1)));
        HealthReportEntry ready = await host.Host.CheckAsync("ready");

        Assert.Equal((RaftKvError.NotOpen, WriteOutcome.NotApplied), (failure.Error, failure.Outcome));
        Assert.Contains("no database", failure.Message, StringComparison.Ordinal);
        Assert.Equal((HealthStatus.Unhealthy, failure.Message), (ready.Status, ready.Description));
        Assert.Equal(HealthStatus.Healthy, (await host.Host.CheckAsync("live")).Status);
        repaired.SetResult();
        await host.Host.WaitUntilHealthyAsync("ready");
    }

    [Fact]
    public async Task A_locked_directory_is_logged_and_a_waiting_call_fails_at_shutdown()
    {
        await using TestHost owner = Build();
        await owner.Host.GetTally().GetNodeAsync();
        Task call;

        await using (TestHost second = Build(KeepHostRunning, ("RequestTimeout", "00:30:00")))
        {
            await second.Host.StartAsync();
            call = second.Host.ReadTotalAsync().AsTask();
            await WaitForEventAsync(second, 421);
            Assert.Contains(second.Log.Lines, static line => line.Contains("RaftNode:KeepsTrying", StringComparison.Ordinal));
        }

        Assert.Equal(RaftKvError.Stopped, (await Assert.ThrowsAsync<RaftKvException>(() => call)).Error);
    }

    [Fact]
    public async Task An_exception_from_Apply_fails_the_liveness_check()
    {
        await using TestHost host = Build(KeepHostRunning);
        await host.Host.StartAsync();

        await Assert.ThrowsAsync<RaftKvException>(async () => await host.Host.GetTally().ProposeAsync(new byte[1]));

        await Until.True(async () => (await host.Host.CheckAsync("live")).Status == HealthStatus.Unhealthy, "the check fails");
    }

    [Long]
    [Fact]
    public async Task A_leader_job_starts_again_after_an_outage_and_only_another_exception_counts_as_its_failure()
    {
        int runs = 0;
        await using TestHost host = Build(node => node.AddLeaderJob((_, _, _) => Interlocked.Increment(ref runs) switch
        {
            1 => Task.FromException(new RaftKvException("outage", WriteOutcome.Unknown) { Error = RaftKvError.Timeout }),
            2 => Task.FromException(new FormatException("bug")),
            _ => Task.CompletedTask,
        }));
        await host.Host.StartAsync();

        await Until.True(() => Volatile.Read(ref runs) == 3, "the job has run again twice");
        await host.Host.WaitUntilHealthyAsync("ready");

        Assert.Equal([423, 424], host.Log.Warnings.Select(static warning => warning.EventId).Where(static id => id is 423 or 424));
    }

    [Fact]
    public async Task Shutdown_cancels_a_leader_job_while_the_node_still_serves_it()
    {
        long total = 0;
        TaskCompletionSource running = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using (TestHost host = Build(node => node.AddLeaderJob(async (services, term, token) =>
        {
            HostedNode<Tally> tally = services.GetRequiredService<HostedNode<Tally>>();
            await tally.ProposeAsync(Tally.Add(3, term), token);
            running.SetResult();
            await Task.WhenAny(Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, token));
            total = await tally.ReadAsync(static machine => machine.Total, CancellationToken.None);
        })))
        {
            await host.Host.StartAsync();
            await running.Task.WaitAsync(Until.WaitLimit, TimeProvider.System);
        }

        Assert.Equal(3, total);
    }

    [Fact]
    public async Task SuspendBackgroundWork_suspends_a_leader_job()
    {
        await using TestHost host = TestHost.Build(
            _folder, new() { ["RaftKv:SuspendBackgroundWork"] = "true", ["RaftNode:InMemory"] = "true" },
            static builder => builder.AddRaftNode(static (_, _) => new Tally()).AddLeaderJob(static (_, _, _) => Task.CompletedTask));

        await host.Host.StartAsync();

        await WaitForEventAsync(host, 340);
    }

    // Otherwise a failure would set the exit code of the test process.
    private static void KeepHostRunning(RaftNodeBuilder node) => node.Services.Configure<HostOptions>(
        static options => options.BackgroundServiceExceptionBehavior = BackgroundServiceExceptionBehavior.Ignore);

    private static Task WaitForEventAsync(TestHost host, int id) =>
        Until.True(() => host.Log.Warnings.Any(warning => warning.EventId == id), $"event {id} is logged");

    private TestHost Build(Action<RaftNodeBuilder>? add = null, params (string, string)[] settings) =>
        TestHost.Build(_folder, TallyHosts.Settings(settings), builder =>
        {
            RaftNodeBuilder node = builder.AddRaftNode(static (_, _) => new Tally());
            add?.Invoke(node);
        });
}

using RaftKv.Hosting.Queues;
using static RaftKv.Hosting.Tests.Queues.QueueReplicas;

namespace RaftKv.Hosting.Tests.Queues;

/// <summary>What empty queues cost a process, in virtual time.</summary>
public sealed class IdleQueueTests
{
    private const int StartupGraceSeconds = 60;
    private const int QueueCount = 30;

    [Fact]
    public void Idle_handlers_share_one_lease_one_back_off_and_one_warning() => SimulatedMember.Run(async member =>
    {
        (InterposedMember store, LineLogger log, int handled) = (new(member.Store), new(), 0);
        for (int queue = 0; queue < QueueCount; queue++)
            _ = new QueueWorker<int>(store, $"q{queue}", TypeOf<int>(), new(), (_, _) => Task.FromResult(++handled), log).RunAsync(default, default);
        await member.SettleAsync();

        Assert.Single(await member.Store.Leases.ListAsync());
        Assert.Equal(Enumerable.Repeat("KeepAlive", 4), await RecordCallsAsync(member, store, seconds: 11));
        await PassAsync(member, StartupGraceSeconds);
        store.Before = Interposed.NoLeader;
        await PassAsync(member, seconds: 12);
        Assert.InRange((await RecordCallsAsync(member, store, seconds: 10)).Length, 1, 10);
        store.Before = static _ => Task.CompletedTask;
        for (int queue = 0; queue < QueueCount; queue++)
            await member.Store.Queues.EnqueueAsync($"q{queue}", 1, TypeOf<int>());
        await PassAsync(member, seconds: 2);

        Assert.Equal((QueueCount, 1), (handled, log.Lines.Count));
    });

    [Fact]
    public void The_metrics_of_empty_queues_share_one_probe_and_follow_changes_and_outages() => SimulatedMember.Run(async member =>
    {
        (InterposedMember store, LineLogger log) = (new(member.Store), new());
        using CancellationTokenSource stopping = new();
        QueueMetrics[] metrics = [.. Enumerable.Range(0, QueueCount)
            .Select(queue => new QueueMetrics(store, null, $"q{queue}", WorkPrefix.Default, member.Store.TimeProvider, log))];
        Array.ForEach(metrics, one => _ = one.RunAsync(stopping.Token));
        await PassAsync(member, seconds: 6);

        Assert.Equal(["Transact", "Transact"], await RecordCallsAsync(member, store, seconds: 10));
        await member.Store.Queues.EnqueueAsync("q7", 1, TypeOf<int>());
        await member.SettleAsync();
        Assert.Equal(1, metrics[7].Status?.Depth);
        await PassAsync(member, StartupGraceSeconds);
        store.Before = Interposed.NoLeader;
        await PassAsync(member, seconds: 12);
        Assert.All(metrics, static one => Assert.Null(one.Status));
        Assert.Single(log.Lines);
        store.Before = static _ => Task.CompletedTask;
        await PassAsync(member, seconds: 6);
        Assert.All(metrics, static one => Assert.NotNull(one.Status));
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_metrics_leave_the_first_scan_of_delayed_items_to_a_starting_handler(bool hasHandler) => SimulatedMember.Run(async member =>
    {
        InterposedMember store = new(member.Store);
        await member.Store.Queues.EnqueueAsync("q", 1, TypeOf<int>(), TimeSpan.FromHours(1));
        QueueMetrics metrics = new(store, null, "q", WorkPrefix.Default, member.Store.TimeProvider, new LineLogger()) { HasHandler = hasHandler };

        _ = metrics.RunAsync(default);
        await member.SettleAsync();

        Assert.Equal((1, !hasHandler), (metrics.Status?.Depth, store.Calls.Contains("Range")));
        Assert.Contains("Range", await RecordCallsAsync(member, store, seconds: 6));
    });

    private static async Task<string[]> RecordCallsAsync(SimulatedMember member, InterposedMember store, int seconds)
    {
        store.Calls.Clear();
        await PassAsync(member, seconds);
        return [.. store.Calls];
    }
}

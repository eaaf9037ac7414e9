using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.Disk;

namespace RaftKv.Tests.Limits;

/// <summary>What is thrown on a thread or timer of the library stops the member with that reason, and never the process.</summary>
public sealed class UnhandledExceptionTests
{
    private static readonly InvalidOperationException Broken = new("Broken on purpose.");

    [Theory]
    [InlineData("timer")]
    [InlineData("thread")]
    public async Task An_unhandled_exception_on_a_timer_or_thread_stops_the_member(string where)
    {
        KeyValueStoreOptions options = new() { Storage = new SimulatedDisk(new SplittableRandom(1)).Root };
        KeyValueStateMachine? machine = null;
        RaftNode node = await RaftNode.StartAsync(options.ToNodeOptions(), directory => machine = KeyValueStateMachine.Open(directory, options));
        await using KeyValueStore store = KeyValueStore.Over(node, machine!, options);

        using ITimer? timer = where == "timer" ? node.Time.CreateTimer(_ => throw Broken, null, TimeSpan.Zero, Timeout.InfiniteTimeSpan) : null;
        if (where == "thread")
            ((IRaftNode)node).ContinueRead(() => throw Broken);

        RaftKvException reason = await Assert.ThrowsAsync<RaftKvException>(() => store.Completion);
        Assert.Same(Broken, reason.GetBaseException());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_exception_on_a_store_timer_stops_the_member_whether_it_was_prepared_or_opened(bool isPrepared)
    {
        KeyValueStoreOptions options = new() { Storage = new SimulatedDisk(new SplittableRandom(1)).Root };
        await using KeyValueStore store = isPrepared ? KeyValueStore.Prepare(options) : await KeyValueStore.OpenAsync(options);
        await store.StartAsync();

        using ITimer timer = store.TimeProvider.CreateTimer(_ => throw Broken, null, TimeSpan.Zero, Timeout.InfiniteTimeSpan);

        RaftKvException reason = await Assert.ThrowsAsync<RaftKvException>(() => store.Completion);
        Assert.Same(Broken, reason.GetBaseException());
    }

    [Fact]
    public async Task A_timer_exception_before_the_store_is_open_is_logged()
    {
        LineLogger log = new();
        await using KeyValueStore store = KeyValueStore.Prepare(new KeyValueStoreOptions { DataDirectory = "unused", LoggerFactory = log });

        using ITimer timer = store.TimeProvider.CreateTimer(_ => throw Broken, null, TimeSpan.Zero, Timeout.InfiniteTimeSpan);

        await Until.True(() => log.Lines.Any(line => line.StartsWith("Periodic work", StringComparison.Ordinal)), "it is logged");
    }
}

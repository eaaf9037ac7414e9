using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="Telemetry.SlowFlushLogger"/>.</summary>
public sealed class SlowDiskTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_slow_flush_is_logged_with_its_duration_at_most_twice_a_minute()
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        (LineLogger log, FlushClock clock) = (new(), new());
        RaftNodeOptions options = new() { Storage = disk.Root, LoggerFactory = log, TimeProvider = clock, RequestTimeout = TimeSpan.FromHours(1) };
        await using RaftNode node = await RaftNode.StartAsync(options, new ListMachine(), Token);
        await node.ProposeAsync(new byte[] { 1 }, Token);
        await Until.Bootstrapped(node);
        Assert.Empty(log.LinesOf(55));

        disk.Faults = operation =>
        {
            if (operation.Kind == DiskOperationKind.Flush && operation.Path.StartsWith("wal/", StringComparison.Ordinal))
                clock.Advance(1300);
            return DiskFault.None;
        };
        while (clock.GetTimestamp() < 40_000)
            await node.ProposeAsync(new byte[] { 2 }, Token);

        Assert.Equal(2, log.LinesOf(55).Length);
        Assert.Contains("took 1300 ms", log.LinesOf(55)[0], StringComparison.Ordinal);
    }

    // This clock advances only during flushes. Its timers are the system's.
    private sealed class FlushClock : TimeProvider
    {
        private long _milliseconds;

        public override long TimestampFrequency => 1000;

        public override long GetTimestamp() => Volatile.Read(ref _milliseconds);

        public void Advance(long milliseconds) => Interlocked.Add(ref _milliseconds, milliseconds);
    }
}

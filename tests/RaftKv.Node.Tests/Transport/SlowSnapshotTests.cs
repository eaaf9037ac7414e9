using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Testing.Network;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="TcpTransportOptions.SnapshotStallTimeout"/>: a slow state machine delays its own transfer, and nothing else.</summary>
public sealed class SlowSnapshotTests
{
    private static readonly LogPosition Position = new(new Term(3), new LogIndex(1000));
    private static readonly SnapshotOrder Order = new(new NodeId(2), Position, WithoutState: false);

    private readonly PatternSnapshotSource _source = new(99, Position, 1000);

    [Fact]
    public async Task Each_stalled_fetch_doubles_the_timeout_of_the_next()
    {
        await using TcpMember one = new(1) { SnapshotStallTimeout = TimeSpan.FromMilliseconds(20) };
        await using TcpMember two = new(2) { Snapshots = _source };
        using Gate gate = new();
        _source.Reading = _ => gate.Wait();
        two.Start((1, one.Address));
        one.Start((2, two.Address));
        foreach (string timeout in new[] { "00:00:00.02", "00:00:00.04", "00:00:00.08" })
            Assert.StartsWith($"nothing was received for {timeout}", await FetchAsync(one, 0), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_snapshot_that_is_slow_to_open_delays_no_other_group_and_serves_a_repeated_fetch()
    {
        using Gate gate = new();
        GatedSource source = new(_source, gate);
        await using TcpMember one = new(1);
        await using TcpMember two = new(2) { Snapshots = source };
        using Gate opensBeforeMembersStop = gate;
        two.Start((1, one.Address));
        one.Start((2, two.Address));
        Task<string?> first = FetchAsync(one, 0);
        await Until.True(() => source.Blocked == 1, "the snapshot is being opened");
        Task<string?> second = FetchAsync(one, 0);
        Assert.Equal("the fetch was cancelled", await first);
        Assert.Null(await FetchAsync(one, 1));
        Assert.Equal(1, source.Blocked);
        gate.Open();
        Assert.Null(await second);
    }

    private static Task<string?> FetchAsync(TcpMember member, long group)
    {
        PatternSnapshotSink sink = new();
        member.Transport.FetchSnapshot(new GroupId(group), Order, sink);
        return sink.Ended.WaitAsync(Until.WaitLimit);
    }

    // Blocks the snapshots of group 0.
    private sealed class GatedSource(ISnapshotSource source, Gate gate) : ISnapshotSource
    {
        private int _blocked;

        public int Blocked => Volatile.Read(ref _blocked);

        public ISnapshotReader? Open(GroupId group, LogPosition atLeast)
        {
            if (group == default)
            {
                Interlocked.Increment(ref _blocked);
                gate.Wait();
            }
            return source.Open(group, atLeast);
        }
    }
}

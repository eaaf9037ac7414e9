using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.StateTransfer;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests.Driver;

/// <summary>When the log's prefix is released. Member 2 has applied everything, and member 3 is down.</summary>
public sealed class LogRetentionPolicyTests
{
    private static readonly LogIndex Last = new(10);

    private readonly StubDriverHost _host = new();
    private PeerStatus[] _followers = [];

    [Theory]
    [InlineData(100, false)]
    [InlineData(1 << 20, true)]
    public void Even_a_few_entries_are_released_if_they_are_large(int entryBytes, bool go)
    {
        LogRetentionPolicy retention = Applied(entryBytes, givesState: true);
        retention.OnPeerApplied(new NodeId(3), Last);

        Assert.Equal(go ? Last : null, retention.TryBeginRelease(Last, nowTick: 1));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_request_of_the_shared_log_waits_for_a_lagging_member_and_releases_only_what_that_member_has(bool givesState)
    {
        LogRetentionPolicy retention = Applied(100, givesState);
        _host.IsReleaseRequested = true;
        Assert.Null(retention.TryBeginRelease(Last, nowTick: 1));

        retention.OnPeerApplied(new NodeId(3), new LogIndex(2));
        Assert.Equal(new LogIndex(2), retention.TryBeginRelease(Last, nowTick: 2));
    }

    [Fact]
    public void A_disk_space_shortage_immediately_releases_the_entries_that_all_members_have()
    {
        LogRetentionPolicy retention = Applied(100, givesState: true);
        retention.OnPeerApplied(new NodeId(3), new LogIndex(2));
        _host.IsLogOrStateOutOfRoom = true;

        Assert.Equal(new LogIndex(2), retention.TryBeginRelease(Last, nowTick: 1));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_lasting_disk_space_shortage_releases_entries_if_lagging_members_can_get_a_snapshot(bool givesState)
    {
        LogRetentionPolicy retention = Applied(100, givesState);
        Assert.Null(retention.TryBeginRelease(Last, nowTick: 100));
        _host.IsLogOrStateOutOfRoom = true;

        Assert.Null(retention.TryBeginRelease(Last, nowTick: 120));
        Assert.Equal(givesState ? Last : null, retention.TryBeginRelease(Last, nowTick: 121));
    }

    [Fact]
    public void Low_disk_space_reduces_the_log_retained_for_a_lagging_member()
    {
        LogRetentionPolicy retention = Applied(1 << 20, givesState: true);
        Assert.Null(retention.TryBeginRelease(Last, nowTick: 1));
        _host.ShouldKeepLessLog = true;

        Assert.InRange(retention.TryBeginRelease(Last, nowTick: 2)!.Value.Value, 5, 9);
    }

    [Fact]
    public void Low_disk_space_cancels_a_transfer_that_retains_too_much_of_the_log()
    {
        OpenSnapshot snapshot = new();
        LogRetentionPolicy retention = Applied(1 << 20, givesState: true, snapshot);
        retention.OnPeerApplied(new NodeId(3), Last);
        Assert.Null(retention.TryBeginRelease(Last, nowTick: 100));
        Assert.False(snapshot.IsCancelled);
        _host.ShouldKeepLessLog = true;

        Assert.Equal(Last, retention.TryBeginRelease(Last, nowTick: 101));
        Assert.True(snapshot.IsCancelled);
    }

    [Theory]
    [InlineData(5 << 20, true)]
    [InlineData(20 << 20, false)]
    public void A_transfer_that_retains_too_much_log_is_cancelled_unless_it_is_catching_up(long sentBytes, bool isCancelled)
    {
        OpenSnapshot snapshot = new(sentBytes);
        LogRetentionPolicy retention = Applied(1 << 20, givesState: true, snapshot, keptBytesMax: 1 << 20);

        Assert.Equal(isCancelled, retention.TryBeginRelease(Last, nowTick: 100) is not null);
        Assert.Equal(isCancelled, snapshot.IsCancelled);
    }

    [Fact]
    public void A_completed_transfer_retains_the_log_only_until_all_members_have_applied_beyond_it()
    {
        LogRetentionPolicy retention = Applied(1 << 20, givesState: true, new OpenSnapshot(sentBytes: 20 << 20), keptBytesMax: 1 << 20);
        retention.OutgoingSnapshots.OnClosed(LogIndex.Zero, nowTick: 1);
        Assert.Null(retention.TryBeginRelease(Last, nowTick: 2));

        retention.OnPeerApplied(new NodeId(3), Last);

        Assert.Equal(Last, retention.TryBeginRelease(Last, nowTick: 3));
    }

    [Fact]
    public void An_erasure_cancels_a_transfer_of_an_older_snapshot()
    {
        OpenSnapshot snapshot = new();
        LogRetentionPolicy retention = Applied(100, givesState: true, snapshot);
        Assert.Null(retention.TryBeginRelease(Last, nowTick: 1));
        _host.ErasureReleaseIndex = Last;

        Assert.Equal(Last, retention.TryBeginRelease(Last, nowTick: 2));
        Assert.True(snapshot.IsCancelled);
    }

    [Theory]
    [InlineData(6, 0, 6)]
    [InlineData(6, 11, 9)]
    [InlineData(2, 0, 4)]
    public void A_follower_retains_more_log_only_while_it_responds_and_up_to_the_size_of_a_snapshot(long match, long silentTicks, long released) =>
        Assert.Equal(new LogIndex(released), AppliedAfterTransfer(match, silentTicks).TryBeginRelease(Last, nowTick: 1000));

    [Fact]
    public void A_responsive_follower_does_not_delay_an_erasure()
    {
        _host.ErasureReleaseIndex = Last;

        Assert.Equal(Last, AppliedAfterTransfer(match: 6).TryBeginRelease(Last, nowTick: 1000));
    }

    [Fact]
    public void A_responsive_follower_retains_no_extra_log_while_disk_space_is_low()
    {
        _host.ShouldKeepLessLog = true;

        Assert.Equal(new LogIndex(9), AppliedAfterTransfer(match: 6).TryBeginRelease(Last, nowTick: 1000));
    }

    // The limit is one entry, and the snapshot was as large as six entries.
    private LogRetentionPolicy AppliedAfterTransfer(long match, long silentTicks = 0)
    {
        _followers = [new() { Peer = new NodeId(3), State = PeerState.Replicate, Match = new LogIndex(match), SilentTicks = silentTicks }];
        return Applied(1 << 20, givesState: true, new OpenSnapshot(sentBytes: 6 << 20), keptBytesMax: 1 << 20, isTransferFinished: true);
    }

    private LogRetentionPolicy Applied(
        int entryBytes, bool givesState, OpenSnapshot? sent = null, long keptBytesMax = 256 << 20, bool isTransferFinished = false)
    {
        NodeId self = new(1);
        RaftRestore three = new() { Configuration = Configuration.Of(1, 2, 3) };
        RaftCore core = new(new RaftOptions { Self = self, Session = 1 }, three, new SplittableRandom(1));
        NodeDriverOptions options = new()
        {
            Self = self,
            Session = 1,
            GivesState = givesState,
            LogBytesKeptMax = keptBytesMax,
            ReducedLogBytesKeptMax = 3 << 20,
            Host = _host,
        };
        LogRetentionPolicy retention = new(options, core.Status, () => _followers);
        if (sent is not null)
            retention.OutgoingSnapshots.OnOpened(sent, nowTick: 0);
        if (isTransferFinished)
            retention.OutgoingSnapshots.OnClosed(LogIndex.Zero, nowTick: 0);
        retention.OnApplying([.. Enumerable.Range(1, (int)Last.Value)
            .Select(index => new Entry(new LogPosition(new Term(1), new LogIndex(index)), EntryKind.Command, new byte[entryBytes]))]);
        retention.OnCheckpointed(Last);
        retention.OnPeerApplied(new NodeId(2), Last);
        return retention;
    }

    private sealed class OpenSnapshot(long sentBytes = 0) : StateOpenedInput(LogPosition.Zero)
    {
        public bool IsCancelled { get; private set; }

        internal override long BytesSent => sentBytes;

        internal override void Cancel(string reason) => IsCancelled = true;

        protected internal override void Admit(Configuration configuration) => throw new NotSupportedException();

        protected internal override void Refuse() => throw new NotSupportedException();
    }
}

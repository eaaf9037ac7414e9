using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.StateTransfer;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Driver;

/// <summary>Source: <see cref="SnapshotInstaller"/>: a lagging member finds a working source although the leader keeps releasing its log.</summary>
public sealed class SnapshotSourceTests
{
    private static readonly NodeId Leader = ScriptedMember.Leader;
    private static readonly NodeId Follower = new(3);

    private readonly ScriptedMember _member = new() { FailsFetches = false };

    public SnapshotSourceTests()
    {
        Offer(10);
        _member.Input(new StateFailedInput(fetch: 1, "the connection broke"));
        Offer(10);
    }

    [Fact]
    public void New_offers_do_not_restart_the_timeout_of_a_source_that_is_down()
    {
        Offer(20);
        Offer(30);
        _member.Input(new StateFailedInput(fetch: 2, "it is unreachable"));
        Offer(40);

        Assert.Equal([Leader, Follower, Leader], _member.FetchedFrom);
    }

    [Fact]
    public void A_source_whose_snapshot_the_log_has_overtaken_is_replaced()
    {
        _member.Input(new StateProgressedInput(fetch: 2, bytes: 1) { LastIncludedIndex = new LogIndex(20) });
        Offer(20);
        Assert.Equal([Leader, Follower], _member.FetchedFrom);

        Offer(21);

        Assert.Equal([Leader, Follower, Leader], _member.FetchedFrom);
    }

    private void Offer(long logBase) => _member.Receive(new SnapshotOffer
    {
        Header = new(default, Leader, ScriptedMember.Self, new Term(1)),
        AtLeast = new LogPosition(new Term(1), new LogIndex(logBase)),
        Configuration = Configuration.Of(1, 2, 3),
    });
}

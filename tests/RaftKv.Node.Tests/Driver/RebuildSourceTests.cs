using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Repair;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Driver;

/// <summary>Source: <see cref="StateRebuildTask"/>: which members a snapshot is fetched from. The local log lists members 1, 2 and 3.</summary>
public sealed class RebuildSourceTests
{
    private static readonly NodeId Four = new(4);
    private static readonly NodeId Five = new(5);
    private static readonly MemberNotice Replaced = new(default, new LogIndex(9), IsCommitted: true, Configuration.Of(1, 4, 5));

    private readonly ScriptedMember _member = new(isDistrusted: true);

    public RebuildSourceTests() => _member.Input(new StateDistrustedInput(LogPosition.Zero));

    [Fact]
    public void A_member_whose_peers_were_all_replaced_fetches_from_the_new_members()
    {
        Run(ticks: 30, isLed: true);
        Assert.Contains(Four, _member.Requested);
        Assert.Contains(Four, _member.FetchedFrom);

        Assert.Equal([Four, Five], SourcesAfter(Replaced, isLed: true));
        Assert.Same(Replaced.Configuration, _member.Peers);
    }

    // The others may need this member's vote, so no leader can be elected.
    [Fact]
    public void Without_a_leader_a_member_learns_the_members_from_a_peer_with_a_newer_configuration() =>
        Assert.Equal([Four, Five], SourcesAfter(Replaced, isLed: false));

    [Fact]
    public void An_older_configuration_does_not_replace_a_newer_one()
    {
        _member.Input(new MembersHeardInput(Five, Replaced));

        Assert.Equal([Four, Five], SourcesAfter(Replaced with { Index = new LogIndex(5), Configuration = Configuration.Of(1, 2, 4) }, isLed: false));
    }

    [Fact]
    public void A_rebuild_continues_when_a_departing_leader_reports_no_other_member()
    {
        Assert.NotEmpty(SourcesAfter(Replaced with { Configuration = Configuration.Of(1) }, isLed: true));
        Assert.Null(_member.Driver.StopReason);
    }

    private NodeId[] SourcesAfter(MemberNotice notice, bool isLed)
    {
        Run(ticks: 1, isLed);
        _member.Input(new MembersHeardInput(Four, notice));
        _member.FetchedFrom.Clear();
        Run(ticks: 1000, isLed);
        return [.. _member.FetchedFrom.Distinct().Order()];
    }

    private void Run(int ticks, bool isLed)
    {
        for (int tick = 0; tick < ticks; tick++)
        {
            if (isLed)
                _member.Receive(new Heartbeat { Header = new(default, Four, ScriptedMember.Self, new Term(2)), Commit = LogIndex.Zero, Round = 1 });
            _member.Input(TickInput.Instance);
        }
    }
}

using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Roles;

/// <summary>Requests votes (Raft 5.2). The candidate's own vote counts only once it is durable, or a restart could let it vote twice.</summary>
internal sealed class CandidateRole(Protocol protocol, bool isLeadershipTransfer) : CampaignRole(protocol, new VoteTally())
{
    // The ticks after which a contested election is treated as a split vote. A winner would normally have emerged by then.
    private const int SplitVoteTimeoutTicks = 2;

    // The best other candidate in this term, or null if none is known.
    private CandidateRank? _bestRival;

    private int _ticksWaitedForVoteFlush;

    public override Role Kind => Role.Candidate;

    // Extend the timeout by this member's own flush time, because the voters' disks are probably just as slow.
    protected override int ExtraTimeoutTicks => Protocol.ExtraTimeoutTicksForFlushes(Math.Max(0, _ticksWaitedForVoteFlush - 1));

    public override void Enter()
    {
        Protocol.VoteFor(Protocol.Self);
        foreach (NodeId member in Protocol.Configuration.Members())
        {
            if (member == Protocol.Self || !Protocol.Configuration.IsVoter(member))
                continue;
            // The request reports the last log position, so it must wait until the log is durable. Otherwise a crash could shorten the log after it
            // won votes, and the leader could lack committed entries (Raft 5.4.1).
            Protocol.SendAfterPersist(new VoteRequest
            {
                Header = Protocol.HeaderTo(member),
                Last = Protocol.Log.LastPosition,
                Transfer = isLeadershipTransfer,
            });
        }
    }

    /// <summary>
    /// After a split vote, both candidates would wait for another election timeout (Raft 5.2). To save that time, the better candidate campaigns
    /// again early. Trace: split_vote.
    /// </summary>
    public override void Tick()
    {
        // Pause the timeout during the flush, because the vote requests are sent only after it.
        if (!Protocol.IsVoteDurable && ++_ticksWaitedForVoteFlush > 1)
            return;
        base.Tick();
        bool isBestCandidate = _bestRival is { } rival && new CandidateRank(Protocol.Self, Protocol.Log.LastPosition).Beats(rival);
        if (Protocol.Role == this && isBestCandidate
            && ElapsedTicks >= SplitVoteTimeoutTicks + ExtraTimeoutTicks + Protocol.Options.ElectionDelayTicks)
            CampaignIfEligible();
    }

    /// <summary>Records another candidate in the same term.</summary>
    public void RecordRivalCandidate(CandidateRank rival) => _bestRival = _bestRival is { } best && best.Beats(rival) ? best : rival;

    public override void OnPersisted()
    {
        if (Protocol.IsVoteDurable)
            CountVote(Protocol.Self, granted: true);
    }
}

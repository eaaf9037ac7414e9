using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Limits;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.Requests;

/// <summary>Keeps the proposals that have timed out in their admission windows, for as long as they may wait on a link.</summary>
/// <remarks>
/// Otherwise each timeout would admit another write behind them, and a narrow link would carry nothing but writes that time out. A forwarded proposal
/// can also be lost, so each counts only while the connections are late enough to explain its age.
/// </remarks>
internal sealed class TimedOutProposalTracker(DriverContext context, HeartbeatCopyTracker heartbeatCopies)
{
    // A connection has one measurement in flight. Its oldest data may have waited both for the last one, and for the current one.
    private const int AgePerBacklogMax = 2;

    private readonly Dictionary<long, (Term Term, long SentAtTick, AdmissionQueue.TimedOutWrite Write)> _byRequestId = [];

    public bool IsEmpty => _byRequestId.Count == 0;

    // How long a proposal waits on this member's connections: to the followers, or to the leader and back.
    private long BacklogTicks
    {
        get
        {
            RaftCore core = context.Core;
            if (context.Options.Links is not { } links || core.Leader == NodeId.None)
                return 0;
            if (core.Role != Role.Leader)
                return links.BacklogTicksTo(core.Leader) + heartbeatCopies.RecentLagTicks;
            long ticks = 0;
            foreach (NodeId voter in core.ConfigurationAt(core.Commit).Voters)
                ticks = Math.Max(ticks, links.BacklogTicksTo(voter));
            return ticks;
        }
    }

    /// <summary>Called before a sent proposal fails with a timeout.</summary>
    public void Add(ProposalInput proposal)
    {
        if (MayBeQueued(proposal.LastSentInTerm, proposal.SentAtTick, BacklogTicks) && proposal.KeepInWindow() is { } write)
            _byRequestId.Add(proposal.RequestId, (proposal.LastSentInTerm, proposal.SentAtTick, write));
    }

    public void OnApplied(long requestId)
    {
        if (_byRequestId.Remove(requestId, out var proposal))
            proposal.Write.Leave(isApplied: true);
    }

    /// <summary>Releases the proposals that are no longer on a connection.</summary>
    public void Tick()
    {
        if (!IsEmpty)
            ReleaseUnlessQueued(BacklogTicks);
    }

    public void ReleaseAll() => ReleaseUnlessQueued(backlogTicks: 0);

    private bool MayBeQueued(Term term, long sentAtTick, long backlogTicks) =>
        term == context.Core.Term && context.State.CurrentTick - sentAtTick < AgePerBacklogMax * backlogTicks;

    private void ReleaseUnlessQueued(long backlogTicks)
    {
        foreach ((long requestId, (Term term, long sentAtTick, AdmissionQueue.TimedOutWrite write)) in _byRequestId)
        {
            if (!MayBeQueued(term, sentAtTick, backlogTicks) && _byRequestId.Remove(requestId))
                write.Leave(isApplied: false);
        }
    }
}

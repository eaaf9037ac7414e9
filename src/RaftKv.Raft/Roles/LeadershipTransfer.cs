using RaftKv.Raft.Messages;
using RaftKv.Raft.Replication;

namespace RaftKv.Raft.Roles;

/// <summary>
/// A leadership transfer (thesis 3.10). The leader stops accepting proposals, so that the target can catch up, and then tells the target to campaign.
/// If the transfer takes longer than an election timeout, the leader aborts it. Otherwise a failed target would block writes.
/// </summary>
internal sealed class LeadershipTransfer(Protocol protocol, LogReplicator replicator)
{
    private NodeId _target;
    private int _ticksUntilAbort;
    private bool _isTimeoutNowSent;

    public bool IsInProgress => _target != NodeId.None;

    /// <summary>Whether a transfer is in progress that does not wait for its target to catch up.</summary>
    public bool SkipsBacklog { get; private set; }

    /// <summary>
    /// Whether this leader has ever told a member to campaign. That election does not wait for an election timeout, so the lease is unsafe for the
    /// rest of the term (thesis 6.4.1).
    /// </summary>
    public bool HasEverSentTimeoutNow { get; private set; }

    public TransferStatus Start(NodeId target)
    {
        if (target == protocol.Self)
            return TransferStatus.LeadsAlready;
        if (!MayLead(target))
            return TransferStatus.InvalidTarget;
        if (target == _target)
            return TransferStatus.Started;
        // Allow time for the target to flush its log and its vote. Writes wait meanwhile, so allow no more than this leader's own flush latency.
        int flushTicks = Math.Min(
            protocol.DiskLatency.CompletedWriteLatencyTicks, replicator.FindPeer(target)?.AckLatency.CompletedWriteLatencyTicks ?? 0);
        (_target, _ticksUntilAbort, _isTimeoutNowSent) =
            (target, protocol.Options.ElectionTicks + protocol.ExtraTimeoutTicksForFlushes(flushTicks), false);
        SkipsBacklog = false;
        return TransferStatus.Started;
    }

    /// <summary>Starts a transfer to a member that can win without this leader's vote. The entries that it lacks are overwritten.</summary>
    public void StartWithoutBacklog(NodeId target)
    {
        Start(target);
        SkipsBacklog = true;
    }

    public TransferCancelStatus Cancel()
    {
        if (!IsInProgress)
            return TransferCancelStatus.NotUnderWay;
        bool mayStillHappen = _isTimeoutNowSent || SkipsBacklog;
        Abort();
        return mayStillHappen ? TransferCancelStatus.MayStillHappen : TransferCancelStatus.Cancelled;
    }

    /// <summary>Returns the responsive peer with the most up-to-date log, among those that may lead. Returns null if there is none.</summary>
    public NodeId? FindBestTarget()
    {
        PeerProgress? bestPeer = null;
        foreach (PeerProgress peer in replicator.Peers)
        {
            if (MayLead(peer.Id) && peer.IsActiveSinceQuorumCheck && (bestPeer is null || peer.MatchIndex > bestPeer.MatchIndex))
                bestPeer = peer;
        }
        return bestPeer?.Id;
    }

    public void Tick()
    {
        if (IsInProgress && --_ticksUntilAbort <= 0)
            Abort();
        // The message is repeated, because a congested link may drop it.
        _isTimeoutNowSent &= !SkipsBacklog;
    }

    public void OnConfigurationChanged()
    {
        if (IsInProgress && !MayLead(_target))
            Abort();
    }

    public void SendTimeoutNowIfDue()
    {
        if (!IsInProgress || _isTimeoutNowSent || replicator.FindPeer(_target) is not { } peer)
            return;
        if (SkipsBacklog)
            protocol.AbstainFromElections();
        else if (peer.MatchIndex != protocol.Log.LastIndex)
            return;
        _isTimeoutNowSent = true;
        HasEverSentTimeoutNow = true;
        protocol.Send(new TimeoutNow
        {
            Header = protocol.HeaderTo(_target),
        });
    }

    private bool MayLead(NodeId node) => protocol.Configuration.IsVoter(node) && !protocol.Configuration.IsWitness(node);

    private void Abort()
    {
        protocol.Outbox.Add(new TransferAborted { Term = protocol.Term, Target = _target });
        (_target, SkipsBacklog) = (NodeId.None, false);
    }
}

using RaftKv.Raft.Membership;
using RaftKv.Raft.Replication;

namespace RaftKv.Raft.Roles;

/// <summary>
/// Decides when a leader that falls behind hands over: if the other voters form a quorum that does better, and one of them can win its votes.
/// Heartbeats alone would keep such a leader in office. Traces: disk_stuck, all_disks_slow.
/// </summary>
internal sealed class SlowLeaderPolicy(Protocol protocol, LogReplicator replicator)
{
    // How much faster a successor's disk must be. Equal disks can differ by a factor of two, because a write may wait for the previous flush.
    private const int SuccessorDiskSpeedupMin = 3;

    // Long enough for a successor that is briefly behind another voter, and for a second attempt.
    private const int FasterLinksElectionTimeouts = 5;

    private IReadOnlySet<(NodeId From, NodeId To)>? _fasterLinks;
    private long _fasterLinksExpireAtTick;

    private bool HasSlowLinks => protocol.CurrentTick < _fasterLinksExpireAtTick;

    /// <inheritdoc cref="RaftCore.ReportFasterLinks"/>
    public void OnFasterLinks(IReadOnlySet<(NodeId From, NodeId To)> links) =>
        (_fasterLinks, _fasterLinksExpireAtTick) = (links, protocol.CurrentTick + (FasterLinksElectionTimeouts * protocol.Options.ElectionTicks));

    /// <summary>Returns the member to hand over to, or null if the leader should stay.</summary>
    public NodeId? FindSuccessor()
    {
        if (!protocol.IsDiskStuck && !HasSlowLinks)
            return null;
        PeerProgress? successor = null;
        foreach (PeerProgress peer in replicator.Peers)
        {
            if ((successor is null || peer.MatchIndex > successor.MatchIndex) && CanWinBetterQuorum(peer))
                successor = peer;
        }
        return successor?.Id;
    }

    // The candidate need not have the leader's uncommitted entries, because it does not need the leader's vote.
    private bool CanWinBetterQuorum(PeerProgress candidate)
    {
        if (!protocol.Configuration.IsVoter(candidate.Id) || candidate.IsWitness || candidate.MatchIndex < protocol.CommitIndex
            || !DoesBetter(candidate, candidate))
            return false;
        List<Ballot> ballots = [];
        foreach (PeerProgress voter in replicator.Peers)
            ballots.Add(new Ballot(voter.Id, voter.MatchIndex <= candidate.MatchIndex && DoesBetter(candidate, voter)));
        return JointQuorum.VoteResult(protocol.Configuration, [.. ballots]) == VoteResult.Won;
    }

    // Whether a voter would store the candidate's entries much sooner than this leader gets its own stored.
    private bool DoesBetter(PeerProgress candidate, PeerProgress voter)
    {
        // A peer that is being probed or needs a snapshot is sent no entries, so its disk would look fast.
        bool hasFasterDisk = protocol.IsDiskStuck && voter.State == PeerState.Replicate
            && voter.AckLatency.EstimatedTicks <= protocol.DiskLatency.TicksWithoutWriteProgress / SuccessorDiskSpeedupMin;
        bool hasFasterLink = HasSlowLinks && (voter == candidate || _fasterLinks!.Contains((candidate.Id, voter.Id)));
        return voter.IsRecentlyActive && (hasFasterDisk || hasFasterLink);
    }
}

using RaftKv.Raft.Membership;
using RaftKv.Raft.Replication;

namespace RaftKv.Raft.Roles;

/// <summary>
/// Decides which entries a leader may send to witnesses. A witness votes for no candidate that is behind it (Raft 5.4.1), and cannot supply the
/// missing entries. It therefore gets an entry only when a copy would survive the failures that the group tolerates. Data voters that count as down
/// are not awaited. Traces: witness_waits_for_data, witness_waits_for_follower.
/// </summary>
internal readonly struct WitnessPolicy(Protocol protocol, Replicator replicator)
{
    /// <summary>The last entry that a witness may receive.</summary>
    public LogIndex LastSendableIndex
    {
        get
        {
            Configuration configuration = protocol.Configuration;
            LogIndex lastOnAnyVoter = LogIndex.Max(
                LastIndexWithCopies(1, configuration.Voters), LastIndexWithCopies(1, configuration.VotersOutgoing));
            LogIndex lastOnEnoughVoters = LogIndex.Min(
                LastSendableIndexFor(configuration.Voters), LastSendableIndexFor(configuration.VotersOutgoing));
            return LogIndex.Min(lastOnAnyVoter, LogIndex.Max(lastOnEnoughVoters, protocol.Commit));
        }
    }

    /// <inheritdoc cref="RaftStatus.WritesHaveOneCopy"/>
    public bool WritesHaveOneCopy
    {
        get
        {
            if (protocol.Configuration.Witnesses.IsEmpty)
                return false;

            // A new leader does not know yet what its peers have.
            LogIndex requiredIndex = protocol.HasCommittedInTerm ? protocol.Commit : LogIndex.Zero;
            int copies = IsDataVoter(protocol.Self) ? 1 : 0;
            foreach (PeerProgress peer in replicator.Peers)
                copies += IsDataVoter(peer.Id) && !peer.Availability.IsDown && peer.Match >= requiredIndex ? 1 : 0;
            return copies < 2;
        }
    }

    private LogIndex LastSendableIndexFor(ReadOnlySpan<NodeId> voters)
    {
        // The leader never counts as down. If its disk stalls, it transfers leadership instead.
        int available = 0;
        foreach (NodeId voter in voters)
            available += IsDataVoter(voter) && replicator.Find(voter) is not { Availability.IsDown: true } ? 1 : 0;
        int failuresTolerated = (voters.Length - 1) / 2;
        return available == 0 ? protocol.Log.LastIndex : LastIndexWithCopies(Math.Min(available, failuresTolerated + 1), voters);
    }

    // Returns the last entry that is durable on the given number of data voters.
    private LogIndex LastIndexWithCopies(int copies, ReadOnlySpan<NodeId> voters)
    {
        LogIndex last = LogIndex.Zero;
        foreach (NodeId voter in voters)
        {
            LogIndex index = DurableIndexOf(voter);
            int copyCount = 0;
            foreach (NodeId other in voters)
                copyCount += DurableIndexOf(other) >= index ? 1 : 0;
            if (copyCount >= copies)
                last = LogIndex.Max(last, index);
        }

        return last;
    }

    private LogIndex DurableIndexOf(NodeId voter) =>
        voter == protocol.Self ? protocol.Log.DurableIndex : replicator.Find(voter) is { IsWitness: false } peer ? peer.Match : LogIndex.Zero;

    private bool IsDataVoter(NodeId node) => protocol.Configuration.IsVoter(node) && !protocol.Configuration.IsWitness(node);
}

using RaftKv.Raft.Membership;
using RaftKv.Raft.Replication;

namespace RaftKv.Raft.Roles;

/// <summary>
/// Decides which entries a leader may send to witnesses. A witness votes for no candidate that is behind it (Raft 5.4.1), and cannot supply the
/// missing entries. It therefore gets an entry only when a copy would survive the failures that the group tolerates. Data voters that count as down
/// are not awaited. Traces: witness_waits_for_data, witness_waits_for_follower.
/// </summary>
internal readonly struct WitnessReplicationPolicy(Protocol protocol, LogReplicator replicator)
{
    /// <summary>The last entry that a witness may receive.</summary>
    public LogIndex LastSendableIndex
    {
        get
        {
            Configuration configuration = protocol.Configuration;
            LogIndex lastIndexOnAnyVoter = LogIndex.Max(
                LastIndexDurableOnDataVoters(1, configuration.Voters), LastIndexDurableOnDataVoters(1, configuration.VotersOutgoing));
            LogIndex lastIndexOnEnoughVoters = LogIndex.Min(
                LastSendableIndexFor(configuration.Voters), LastSendableIndexFor(configuration.VotersOutgoing));
            return LogIndex.Min(lastIndexOnAnyVoter, LogIndex.Max(lastIndexOnEnoughVoters, protocol.CommitIndex));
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
            LogIndex requiredIndex = protocol.HasCommittedInTerm ? protocol.CommitIndex : LogIndex.Zero;
            int copyCount = IsDataVoter(protocol.Self) ? 1 : 0;
            foreach (PeerProgress peer in replicator.Peers)
                copyCount += IsDataVoter(peer.Id) && !peer.DownDetector.IsDown && peer.MatchIndex >= requiredIndex ? 1 : 0;
            return copyCount < 2;
        }
    }

    /// <summary>
    /// Whether a peer is a witness in the committed configuration too. Only then does it get entries without payloads, because an uncommitted change
    /// can be rolled back, and the peer may then need the data. Trace: witness_not_admitted.
    /// </summary>
    public bool HasCommittedRole(PeerProgress peer) => peer.IsWitness && CommittedConfiguration.IsWitness(peer.Id);

    /// <summary>Whether a new witness gets neither entries nor a snapshot, because the other voters can commit its addition without it.</summary>
    public bool WithholdsLogFrom(PeerProgress peer)
    {
        if (!peer.IsWitness || HasCommittedRole(peer))
            return false;
        List<Ballot> ballots = [new(protocol.Self, Granted: true)];
        foreach (PeerProgress other in replicator.Peers)
            ballots.Add(new Ballot(other.Id, !other.DownDetector.IsDown && (!other.IsWitness || HasCommittedRole(other))));
        return !protocol.Configuration.IsVoter(peer.Id) || JointQuorum.VoteResult(protocol.Configuration, [.. ballots]) == VoteResult.Won;
    }

    /// <summary>Whether a peer that needs a snapshot is offered the entry of the committed configuration, in place of the log's base.</summary>
    /// <remarks>
    /// A witness of release 0.10 fetches the state nevertheless. That fails if no command follows the entry, so it is then offered the base.
    /// </remarks>
    public bool MaySkipState(PeerProgress peer) => HasCommittedRole(peer) && protocol.Options.Incarnation != 0 && !peer.HasFailedToFetchState;

    /// <summary>
    /// Returns the committed configuration with the witness's disk identity, from which the witness learns that it needs no state. Returns null
    /// while its disk is unknown or not admitted, because any other disk would fetch the state.
    /// </summary>
    public Configuration? ProveRole(PeerProgress witness)
    {
        bool isDiskKnown = witness.Incarnation != 0 && protocol.CurrentTick - witness.LastContactTick < protocol.Options.ElectionTicks;
        if (!isDiskKnown || !CommittedConfiguration.Admits(witness.Id, witness.Incarnation))
            return null;
        // The entry that records a new witness's disk may need that witness's vote, so the offer cannot wait for it.
        MutableConfiguration draft = new(CommittedConfiguration);
        draft.SetIncarnation(witness.Id, witness.Incarnation);
        return draft.ToConfiguration(CommittedConfiguration.AutoLeave);
    }

    private Configuration CommittedConfiguration => protocol.Configurations.ConfigurationAt(protocol.CommitIndex);

    private LogIndex LastSendableIndexFor(ReadOnlySpan<NodeId> voters)
    {
        // The leader never counts as down. If its disk stalls, it transfers leadership instead.
        int availableVoterCount = 0;
        foreach (NodeId voter in voters)
            availableVoterCount += IsDataVoter(voter) && replicator.FindPeer(voter) is not { DownDetector.IsDown: true } ? 1 : 0;
        int failuresTolerated = (voters.Length - 1) / 2;
        return availableVoterCount == 0
            ? protocol.Log.LastIndex
            : LastIndexDurableOnDataVoters(Math.Min(availableVoterCount, failuresTolerated + 1), voters);
    }

    // Returns the last entry that is durable on the given number of data voters.
    private LogIndex LastIndexDurableOnDataVoters(int copiesMin, ReadOnlySpan<NodeId> voters)
    {
        LogIndex lastIndex = LogIndex.Zero;
        foreach (NodeId voter in voters)
        {
            LogIndex index = DurableIndexOf(voter);
            int copyCount = 0;
            foreach (NodeId other in voters)
                copyCount += DurableIndexOf(other) >= index ? 1 : 0;
            if (copyCount >= copiesMin)
                lastIndex = LogIndex.Max(lastIndex, index);
        }

        return lastIndex;
    }

    private LogIndex DurableIndexOf(NodeId voter) =>
        voter == protocol.Self
            ? protocol.Log.DurableIndex
            : replicator.FindPeer(voter) is { IsWitness: false } peer ? peer.MatchIndex : LogIndex.Zero;

    private bool IsDataVoter(NodeId node) => protocol.Configuration.IsVoter(node) && !protocol.Configuration.IsWitness(node);
}

namespace RaftKv.Raft.Membership;

/// <summary>
/// Computes commit indexes and election results. In a joint configuration, a majority of each set of voters must agree. Otherwise the old and the new
/// voters could each elect a leader (Raft 6, thesis 4.3).
/// </summary>
/// <remarks>
/// These are pure functions. An empty set agrees with everything, so a simple configuration acts as a joint configuration without outgoing voters.
/// </remarks>
internal static class JointQuorum
{
    private const int StackallocVotersMax = 32;

    /// <summary>The last index that a quorum is known to hold.</summary>
    /// <param name="configuration">The configuration that defines the quorum.</param>
    /// <param name="acks">The acknowledged indexes. A missing member counts as index 0.</param>
    /// <returns>The index; <see cref="long.MaxValue"/> when there is no voter.</returns>
    public static LogIndex CommittedIndex(Configuration configuration, ReadOnlySpan<Ack> acks)
    {
        ArgumentNullException.ThrowIfNull(configuration);
        LogIndex incomingCommitIndex = CommittedIndex(configuration.Voters, acks);
        return configuration.IsJoint ? LogIndex.Min(incomingCommitIndex, CommittedIndex(configuration.VotersOutgoing, acks)) : incomingCommitIndex;
    }

    /// <summary>The last index that a majority of one set of voters is known to hold.</summary>
    /// <param name="voters">The set.</param>
    /// <param name="acks">The acknowledged indexes. A missing member counts as index 0.</param>
    /// <returns>The index; <see cref="long.MaxValue"/> when there is no voter.</returns>
    public static LogIndex CommittedIndex(ReadOnlySpan<NodeId> voters, ReadOnlySpan<Ack> acks)
    {
        if (voters.IsEmpty)
            return new LogIndex(long.MaxValue);
        Span<long> sortedAckedIndexes = voters.Length <= StackallocVotersMax ? stackalloc long[voters.Length] : new long[voters.Length];
        for (int i = 0; i < voters.Length; i++)
        {
            // Insertion sort, because groups are small and this runs for every acknowledgement.
            long ackedIndex = AckedIndexOf(voters[i], acks);
            int insertAt = i;
            for (; insertAt > 0 && sortedAckedIndexes[insertAt - 1] > ackedIndex; insertAt--)
                sortedAckedIndexes[insertAt] = sortedAckedIndexes[insertAt - 1];
            sortedAckedIndexes[insertAt] = ackedIndex;
        }
        return new LogIndex(sortedAckedIndexes[(voters.Length - 1) / 2]);
    }

    /// <summary>Returns the state of an election.</summary>
    /// <param name="configuration">The configuration that defines the quorum.</param>
    /// <param name="votes">The votes so far; at most one per member.</param>
    public static VoteResult VoteResult(Configuration configuration, ReadOnlySpan<Ballot> votes)
    {
        ArgumentNullException.ThrowIfNull(configuration);
        VoteResult incomingResult = VoteResult(configuration.Voters, votes);
        if (!configuration.IsJoint)
            return incomingResult;
        VoteResult outgoingResult = VoteResult(configuration.VotersOutgoing, votes);
        if (incomingResult == outgoingResult)
            return incomingResult;
        bool isLost = incomingResult == Membership.VoteResult.Lost || outgoingResult == Membership.VoteResult.Lost;
        return isLost ? Membership.VoteResult.Lost : Membership.VoteResult.Pending;
    }

    /// <summary>Returns the state of an election among one set of voters.</summary>
    /// <param name="voters">The voters. For an empty set, the election is won.</param>
    /// <param name="votes">The votes so far; at most one per member.</param>
    public static VoteResult VoteResult(ReadOnlySpan<NodeId> voters, ReadOnlySpan<Ballot> votes)
    {
        int grantedCount = 0;
        int pendingVoteCount = 0;
        foreach (NodeId voter in voters)
        {
            bool? vote = VoteOf(voter, votes);
            grantedCount += vote == true ? 1 : 0;
            pendingVoteCount += vote is null ? 1 : 0;
        }
        int majority = voters.Length / 2 + 1;
        if (grantedCount >= majority || voters.IsEmpty)
            return Membership.VoteResult.Won;
        return grantedCount + pendingVoteCount >= majority ? Membership.VoteResult.Pending : Membership.VoteResult.Lost;
    }

    private static long AckedIndexOf(NodeId voter, ReadOnlySpan<Ack> acks)
    {
        foreach (ref readonly Ack ack in acks)
        {
            if (ack.Node == voter)
                return ack.Index.Value;
        }
        return 0;
    }

    private static bool? VoteOf(NodeId voter, ReadOnlySpan<Ballot> votes)
    {
        foreach (ref readonly Ballot ballot in votes)
        {
            if (ballot.Node == voter)
                return ballot.Granted;
        }
        return null;
    }
}

using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>Checks that members at the same revision have the same keys, values and hash (Raft 5.4.3, State Machine Safety).</summary>
internal sealed class ReplicaEquality : IHistoryChecker
{
    /// <inheritdoc/>
    public string Property => "members at one revision are equal";

    /// <inheritdoc/>
    public IReadOnlyList<string> Check(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        List<string> violations = [];
        foreach (IGrouping<long, MemberState> statesAtRevision in history.Events.OfType<MemberState>().GroupBy(state => state.Revision))
        {
            MemberState firstState = statesAtRevision.First();
            foreach (MemberState otherState in statesAtRevision)
            {
                if (!otherState.Pairs.SequenceEqual(firstState.Pairs))
                    violations.Add($"{firstState.Actor} and {otherState.Actor} hold different pairs at revision {statesAtRevision.Key}.");
                else if (otherState.Hash != firstState.Hash)
                    violations.Add(
                        $"{firstState.Actor} and {otherState.Actor} have hashes {firstState.Hash:X8} and {otherState.Hash:X8} at "
                            + $"{statesAtRevision.Key}.");
            }
        }
        return violations;
    }
}

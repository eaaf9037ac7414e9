using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>Checks that members at the same revision have the same keys, values and hash (Raft 5.4.3, State Machine Safety).</summary>
public sealed class ReplicaEquality : IHistoryChecker
{
    /// <inheritdoc/>
    public string Property => "members at one revision are equal";

    /// <inheritdoc/>
    public IReadOnlyList<string> Check(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        List<string> violations = [];
        foreach (IGrouping<long, MemberState> revision in history.Events.OfType<MemberState>().GroupBy(state => state.Revision))
        {
            MemberState first = revision.First();
            foreach (MemberState other in revision)
            {
                if (!other.Pairs.SequenceEqual(first.Pairs))
                    violations.Add($"{first.Actor} and {other.Actor} hold different pairs at revision {revision.Key}.");
                else if (other.Hash != first.Hash)
                    violations.Add($"{first.Actor} and {other.Actor} have hashes {first.Hash:X8} and {other.Hash:X8} at {revision.Key}.");
            }
        }
        return violations;
    }
}

namespace RaftKv.Testing.Checkers;

/// <summary>
/// Partitions a history into groups of calls that share no part of the state, directly or transitively. A call that uses no part forms its own group.
/// </summary>
internal static class HistoryPartitioner
{
    public static IEnumerable<List<TimedCall<TCall, TAnswer>>> Split<TCall, TAnswer>(
        IEnumerable<TimedCall<TCall, TAnswer>> history, Func<TCall, IEnumerable<string>> parts)
    {
        SortedDictionary<string, string> parents = new(StringComparer.Ordinal);
        List<(TimedCall<TCall, TAnswer> Call, string Part)> calls = [];
        List<List<TimedCall<TCall, TAnswer>>> singleCallPartitions = [];
        foreach (TimedCall<TCall, TAnswer> call in history)
        {
            string? firstPart = null;
            foreach (string part in parts(call.Call))
            {
                parents.TryAdd(part, part);
                firstPart ??= part;
                parents[FindRoot(parents, part)] = FindRoot(parents, firstPart);
            }
            if (firstPart is not null)
                calls.Add((call, firstPart));
            else
                singleCallPartitions.Add([call]);
        }
        return calls.GroupBy(call => FindRoot(parents, call.Part), call => call.Call, StringComparer.Ordinal)
            .Select(group => group.ToList()).Concat(singleCallPartitions);
    }

    private static string FindRoot(SortedDictionary<string, string> parents, string part)
    {
        while (parents[part] is var parent && parent != part)
        {
            parents[part] = parents[parent];
            part = parent;
        }
        return part;
    }
}

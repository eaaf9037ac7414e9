namespace RaftKv.Testing.Checkers;

/// <summary>
/// Partitions a history into groups of calls that share no part of the state, directly or transitively. A call that uses no part forms its own group.
/// </summary>
internal static class HistoryPartitioner
{
    public static IEnumerable<List<TimedCall<TCall, TAnswer>>> Split<TCall, TAnswer>(
        IEnumerable<TimedCall<TCall, TAnswer>> history, Func<TCall, IEnumerable<string>> getStateParts)
    {
        SortedDictionary<string, string> unionFindParents = new(StringComparer.Ordinal);
        List<(TimedCall<TCall, TAnswer> Call, string Part)> calls = [];
        List<List<TimedCall<TCall, TAnswer>>> singleCallPartitions = [];
        foreach (TimedCall<TCall, TAnswer> call in history)
        {
            string? firstPart = null;
            foreach (string part in getStateParts(call.Call))
            {
                unionFindParents.TryAdd(part, part);
                firstPart ??= part;
                unionFindParents[FindRoot(unionFindParents, part)] = FindRoot(unionFindParents, firstPart);
            }
            if (firstPart is not null)
                calls.Add((call, firstPart));
            else
                singleCallPartitions.Add([call]);
        }
        return calls.GroupBy(call => FindRoot(unionFindParents, call.Part), call => call.Call, StringComparer.Ordinal)
            .Select(group => group.ToList()).Concat(singleCallPartitions);
    }

    private static string FindRoot(SortedDictionary<string, string> unionFindParents, string part)
    {
        while (unionFindParents[part] is var parent && parent != part)
        {
            unionFindParents[part] = unionFindParents[parent];
            part = parent;
        }
        return part;
    }
}

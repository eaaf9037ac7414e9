namespace RaftKv.Testing.Checkers;

/// <summary>
/// Partitions a history into groups of calls that share no part of the state, directly or transitively. A call that uses no part forms its own group.
/// </summary>
internal static class HistoryPartitioner
{
    public static IEnumerable<List<TimedCall<TCall, TAnswer>>> Split<TCall, TAnswer>(
        IEnumerable<TimedCall<TCall, TAnswer>> history, Func<TCall, IEnumerable<string>> getStateKeys)
    {
        SortedDictionary<string, string> unionFindParents = new(StringComparer.Ordinal);
        List<(TimedCall<TCall, TAnswer> Call, string Part)> calls = [];
        List<List<TimedCall<TCall, TAnswer>>> singleCallPartitions = [];
        foreach (TimedCall<TCall, TAnswer> call in history)
        {
            string? firstStateKey = null;
            foreach (string stateKey in getStateKeys(call.Call))
            {
                unionFindParents.TryAdd(stateKey, stateKey);
                firstStateKey ??= stateKey;
                unionFindParents[FindRoot(unionFindParents, stateKey)] = FindRoot(unionFindParents, firstStateKey);
            }
            if (firstStateKey is not null)
                calls.Add((call, firstStateKey));
            else
                singleCallPartitions.Add([call]);
        }
        return calls.GroupBy(call => FindRoot(unionFindParents, call.Part), call => call.Call, StringComparer.Ordinal)
            .Select(group => group.ToList()).Concat(singleCallPartitions);
    }

    private static string FindRoot(SortedDictionary<string, string> unionFindParents, string stateKey)
    {
        while (unionFindParents[stateKey] is var parent && parent != stateKey)
        {
            unionFindParents[stateKey] = unionFindParents[parent];
            stateKey = parent;
        }
        return stateKey;
    }
}

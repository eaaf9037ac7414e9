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
        List<List<TimedCall<TCall, TAnswer>>> singletons = [];
        foreach (TimedCall<TCall, TAnswer> call in history)
        {
            string? first = null;
            foreach (string part in parts(call.Call))
            {
                parents.TryAdd(part, part);
                first ??= part;
                parents[Root(parents, part)] = Root(parents, first);
            }
            if (first is not null)
                calls.Add((call, first));
            else
                singletons.Add([call]);
        }
        return calls.GroupBy(call => Root(parents, call.Part), call => call.Call, StringComparer.Ordinal)
            .Select(group => group.ToList()).Concat(singletons);
    }

    private static string Root(SortedDictionary<string, string> parents, string part)
    {
        while (parents[part] is var parent && parent != part)
        {
            parents[part] = parents[parent];
            part = parent;
        }
        return part;
    }
}

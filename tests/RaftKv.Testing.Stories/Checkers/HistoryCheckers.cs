using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>Runs all checkers of a store's history.</summary>
internal static class HistoryCheckers
{
    /// <summary>One checker for each property.</summary>
    public static IReadOnlyList<IHistoryChecker> All =>
    [
        new NoAcknowledgedWriteLost(), new ExactlyOnce(), new WatchOrder(), new ReplicaEquality(), new RevisionOrder(),
        new LinearizableCalls(),
    ];

    /// <summary>Returns every violation of any property, as "property: violation".</summary>
    public static IReadOnlyList<string> Check(History history) => Check(history, All);

    /// <summary>Returns every violation of the given properties, as "property: violation".</summary>
    public static IReadOnlyList<string> Check(History history, IEnumerable<IHistoryChecker> checkers)
    {
        ArgumentNullException.ThrowIfNull(checkers);
        return [.. checkers.SelectMany(checker => checker.Check(history).Select(violation => $"{checker.Property}: {violation}"))];
    }
}

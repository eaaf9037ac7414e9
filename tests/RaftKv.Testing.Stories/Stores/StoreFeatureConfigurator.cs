using RaftKv.Machine;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Scenarios;

namespace RaftKv.Testing.Stores;

/// <summary>Sets a simulated store up for the <see cref="StoreFeatures"/> of a scenario, and checks the bound on its history.</summary>
internal static class StoreFeatureConfigurator
{
    public const long HistoryBytesMax = 8192;

    // The page size of a simulated store, and about the largest value that stays in its leaf.
    private const int PageBytes = 1024;
    private const int InlineValueBytesMax = 150;

    public static int SessionsMax(StoreFeatures features) => features.HasFlag(StoreFeatures.FewSessions) ? 3 : SessionTable.SessionsMax;

    /// <summary>
    /// The long timeout exceeds the node's own, so that writes with an unknown outcome are retried. The short one ends retries early.
    /// </summary>
    public static TimeSpan RequestTimeout(StoreFeatures features, long extraMicros) =>
        features.HasFlag(StoreFeatures.TightMemoryBudget)
            ? TimeSpan.FromSeconds(1)
            : TimeSpan.FromSeconds(15) + TimeSpan.FromMicroseconds(extraMicros);

    /// <summary>Sets the response limit directly, because even the smallest valid memory budget takes megabytes of responses to use up.</summary>
    public static void LimitResponseBytes(KeyValueStateMachine machine, StoreFeatures features)
    {
        if (features.HasFlag(StoreFeatures.TightMemoryBudget))
            machine.ApplyOptions = machine.ApplyOptions with { ResponseBytesMax = 1 };
    }

    /// <summary>
    /// Whether the history is within twice its bound. The margin is needed because the leader measures it in steps, and before repairs.
    /// </summary>
    public static bool IsHistoryBounded(MvccStore store, StoreFeatures features) =>
        !features.HasFlag(StoreFeatures.BoundedHistory) || MeasureHistoryBytes(store) <= 2 * HistoryBytesMax;

    /// <summary>
    /// Checks that automatic compaction has not removed too much. It keeps seven eighths of the bound, less one measuring step and one revision.
    /// </summary>
    /// <param name="store">A member's store.</param>
    /// <param name="requestedRevision">The newest revision that a client has asked to compact.</param>
    public static IEnumerable<string> FindExcessiveCompaction(MvccStore store, long requestedRevision)
    {
        if (store.CompactedRevision > Math.Max(1, requestedRevision) && MeasureHistoryBytes(store) is var keptBytes
            && keptBytes + MeasureLargeValuePageBytes(store) < HistoryBytesMax / 4)
        {
            yield return $"automatic compaction to revision {store.CompactedRevision} has left {keptBytes} of {HistoryBytesMax} bytes of history";
        }
    }

    private static long MeasureHistoryBytes(MvccStore store)
    {
        using MvccReadTransaction view = store.BeginRead();
        return view.MeasureHistory(view.CompactedRevision + 1, long.MaxValue, out _);
    }

    // The leader may have measured a large value before it was packed, when it still took whole pages.
    private static long MeasureLargeValuePageBytes(MvccStore store)
    {
        using MvccReadTransaction view = store.BeginRead();
        return view.ReadChanges(new ChangeQuery { FromRevision = view.CompactedRevision + 1, WithPrevious = true }).Changes.Sum(static change =>
            change.Previous?.Value.Length is > InlineValueBytesMax and var length ? (length + PageBytes - 1) / PageBytes * PageBytes : 0);
    }
}

using RaftKv.Storage.Mvcc;

namespace RaftKv.Testing.Stores;

/// <summary>Checks the bound on a store's space in use (docs/reference/limits.md). It applies once a compaction has finished.</summary>
internal static class SpaceBoundChecker
{
    private const int VersionOverheadBytes = 40;
    private const int SpaceFactor = 4;
    private const int FixedBytes = 64 << 10;
    private const int BufferedVersionsPerKeyMax = 2;
    private const int ExtraBufferedVersionsMax = 1024;

    /// <summary>Describes how a store exceeds the bound, or returns null.</summary>
    public static string? FindViolation(MvccStore store)
    {
        using MvccReadTransaction view = store.BeginRead();
        Storage.Mvcc.RangeResult live = view.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1] });
        long liveBytes = live.Items.Sum(static pair => (long)pair.Key.Length + pair.Value.Length + VersionOverheadBytes);
        long historyBytes = view.MeasureHistory(view.CompactedRevision + 1, long.MaxValue, out _);
        long bufferedCount = store.TreeStore.CurrentState.Trees[MvccTreeId.BufferedVersions].EntryCount;
        if (bufferedCount > (BufferedVersionsPerKeyMax * live.Count) + ExtraBufferedVersionsMax)
            return $"its write buffer holds {bufferedCount} versions of {live.Count} keys";
        long bufferBytes = bufferedCount * liveBytes / Math.Max(1, live.Count);
        long bytesMax = (SpaceFactor * (liveBytes + historyBytes + bufferBytes)) + FixedBytes;
        return store.UsedBytes > bytesMax ? $"it uses {store.UsedBytes} bytes, but its bound is {bytesMax}" : null;
    }
}

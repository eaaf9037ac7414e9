using RaftKv.Storage.Mvcc;

namespace RaftKv.Storage.Local;

/// <summary>
/// Bounds the history within the transaction that extends it. The history's size is stored as the term of the store's log position, which a local
/// store does not otherwise need. So the size survives restarts, and opening a store does not have to measure it.
/// </summary>
internal static class LocalHistoryLimiter
{
    // A compaction removes up to this much more than necessary, so that few commits need one.
    private const long SlackBytesMax = 1 << 20;

    /// <summary>Measures the transaction's revisions, and compacts the oldest revisions if the history is too large.</summary>
    /// <returns>The new size of the history, to be committed with the transaction.</returns>
    public static long MeasureAndCompact(MvccStore store, MvccWriteTransaction transaction, long bytesMax)
    {
        long bytes = store.Applied.Term + Measure(transaction, store.Revision + 1, long.MaxValue, out _);
        if (bytes <= bytesMax)
            return bytes;
        long excessBytes = bytes - bytesMax + Math.Min(bytesMax / 8, SlackBytesMax);
        bytes -= Measure(transaction, transaction.CompactedRevision + 1, excessBytes, out long nextRevision);
        transaction.Compact(nextRevision - 1);
        return nextRevision > transaction.Revision ? 0 : Math.Max(0, bytes);
    }

    /// <summary>Compacts the whole history, in a transaction of its own.</summary>
    public static void CompactAll(MvccStore store)
    {
        using MvccWriteTransaction transaction = store.BeginUnthrottledWrite();
        if (transaction.Compact(transaction.Revision) == RevisionStatus.Ok)
            transaction.Commit(store.Applied with { Term = 0 });
    }

    private static long Measure(MvccWriteTransaction transaction, long fromRevision, long bytesMax, out long nextRevision)
    {
        VersionReader reader = transaction.VersionReader;
        long bytes = new ChangeMetadataWalker(reader, fromRevision).EstimateHistoryBytes(bytesMax, out nextRevision);
        reader.PageReader.Unpin();
        return bytes;
    }
}

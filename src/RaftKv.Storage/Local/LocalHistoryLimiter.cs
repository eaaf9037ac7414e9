using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Local;

/// <summary>
/// Bounds the history within the transaction that extends it. The history's size is stored as the term of the store's log position, which a local
/// store does not otherwise need. So the size survives restarts, and opening a store does not have to measure it.
/// </summary>
internal sealed class LocalHistoryLimiter(MvccStore store, long bytesMax)
{
    // A compaction removes up to this much more than necessary, so that few commits need one.
    private const long SlackBytesMax = 1 << 20;

    private bool _isPaused;

    /// <summary>Measures the transaction's revisions, and compacts the oldest revisions if the history is too large.</summary>
    /// <returns>The new size of the history, to be committed with the transaction.</returns>
    public long MeasureAndCompact(MvccWriteTransaction transaction)
    {
        // This applies the buffered puts, whose errors must fail the commit.
        VersionReader reader = transaction.VersionReader;
        long bytes = store.Applied.Term;
        try
        {
            bytes += new ChangeMetadataWalker(reader, store.Revision + 1).EstimateHistoryBytes(long.MaxValue, out _);
            if (bytes <= bytesMax || _isPaused)
                return bytes;
            long excessBytes = bytes - bytesMax + Math.Min(bytesMax / 8, SlackBytesMax);
            bytes -= new ChangeMetadataWalker(reader, transaction.CompactedRevision + 1).EstimateHistoryBytes(excessBytes, out long nextRevision);
            transaction.Compact(nextRevision - 1);
            return nextRevision > transaction.Revision ? 0 : Math.Max(0, bytes);
        }
        catch (StorageCorruptException)
        {
            // The commit does not need the damaged history, and the sweep could not pass it either. A check reports the damage.
            _isPaused = true;
            return bytes;
        }
        finally
        {
            reader.PageReader.Unpin();
        }
    }

    /// <summary>Compacts the whole history, in a transaction of its own.</summary>
    public static void CompactAll(MvccStore store)
    {
        using MvccWriteTransaction transaction = store.BeginUnthrottledWrite();
        if (transaction.Compact(transaction.Revision) == RevisionStatus.Ok || store.Applied.Term != 0)
            transaction.Commit(store.Applied with { Term = 0 });
    }

    /// <summary>Makes the sweep remove the changes at the compacted revision, if release 0.5 or a salvage has left them.</summary>
    public static void ResumeSweep(MvccStore store)
    {
        using MvccWriteTransaction transaction = store.BeginUnthrottledWrite();
        if (store.CompactedRevision == 0 || store.CompactionPending || !MayHaveCompactedChanges(transaction.VersionReader))
            return;
        transaction.TreeTransaction.MetaFields[MvccMetaFieldIndex.PhysicallyCompactedRevision] = store.CompactedRevision - 1;
        transaction.Commit(store.Applied);
    }

    private static bool MayHaveCompactedChanges(VersionReader reader)
    {
        Span<byte> firstKeptKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(firstKeptKey, reader.CompactedRevision + 1, 0);
        try
        {
            reader.PageReader.Pin();
            return TreePointReader.CountKeysBelow(reader.PageReader, reader.Trees[MvccTreeId.Revisions].Root, firstKeptKey) > 0;
        }
        catch (StorageCorruptException)
        {
            // The sweep pauses when it reaches the damage.
            return true;
        }
    }
}

using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Local;

/// <summary>Opens the store's last checkpoint, and replays the commits that follow it in the log.</summary>
internal static class LocalRecovery
{
    private const long BytesPerTransactionMax = 1 << 20;

    public static MvccStore OpenStore(IStorageDirectory directory, WriteAheadLog log, LocalStoreOptions options, out long replayedBytes)
    {
        try
        {
            return OpenAndReplay(directory, log, options, savesSpace: false, out replayedBytes);
        }
        catch (StorageFullException)
        {
            // The commits did fit once, with tidying between them. Replay them in that way, and let them use the reserve. Otherwise a store on a
            // full disk could not be opened to delete something.
            using (MvccStore store = OpenAndReplay(directory, log, options, savesSpace: true, out _))
                store.Checkpoint();
            return OpenAndReplay(directory, log, options, savesSpace: false, out replayedBytes);
        }
    }

    private static MvccStore OpenAndReplay(
        IStorageDirectory directory, WriteAheadLog log, LocalStoreOptions options, bool savesSpace, out long replayedBytes)
    {
        MvccOptions storeOptions = savesSpace ? options.ToMvccOptions(reserveBytes: 0) : options.ToMvccOptions();
        MvccStore store = MvccStore.OpenExisting(directory, MvccStore.FileName, storeOptions);
        try
        {
            LocalDirectory.VerifyLogContinuesStore(directory, log, store);
            replayedBytes = 0;
            List<WalEntry> entries = [];
            for (long last = log.LastIndex(LocalDirectory.LogGroup); store.Applied.Index < last; entries.Clear())
            {
                log.Read(LocalDirectory.LogGroup, store.Applied.Index + 1, last, savesSpace ? 1 : BytesPerTransactionMax, entries);
                Replay(directory, store, entries, options.HistoryBytesMax);
                replayedBytes += entries.Sum(static entry => (long)WalRecordHeader.RecordBytesForPayload(entry.Payload.Length));
                while (savesSpace && store.CompactStep())
                    continue;
            }
            return store;
        }
        catch
        {
            store.Dispose();
            throw;
        }
    }

    private static void Replay(IStorageDirectory directory, MvccStore store, List<WalEntry> entries, long historyBytesMax)
    {
        using MvccWriteTransaction transaction = store.BeginWrite();
        foreach (WalEntry entry in entries)
        {
            if (!LocalChangeCodec.TryApply(entry.Payload, transaction) || transaction.Revision != entry.Tag)
                throw LocalDirectory.Damaged(directory, MvccStore.FileName, $"commit {entry.Index} of the log does not lead to revision {entry.Tag}");
        }
        transaction.Commit(new StorePosition(LocalHistoryLimiter.MeasureAndCompact(store, transaction, historyBytesMax), entries[^1].Index));
    }
}

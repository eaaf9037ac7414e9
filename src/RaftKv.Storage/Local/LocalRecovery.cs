using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Local;

/// <summary>Opens the store's last checkpoint, and replays the commits that follow it in the log.</summary>
internal static class LocalRecovery
{
    private const long BytesPerTransactionMax = 1 << 20;

    /// <summary>Opens the log, if it has every commit after the checkpoint. Otherwise it throws, and changes nothing.</summary>
    public static WriteAheadLog OpenLog(IStorageDirectory directory, LocalStoreOptions options)
    {
        LocalCheckpoint checkpoint = LocalCheckpoint.Read(directory);
        return WriteAheadLog.OpenVerified(directory, options.ToWalOptions(), log => LocalLogVerifier.Verify(log, checkpoint));
    }

    /// <summary>Opens the checkpoint, if the log proves that no commit follows it.</summary>
    public static MvccStore OpenReadOnly(IStorageDirectory directory, LocalStoreOptions options)
    {
        long commitsToReplay = LocalLogVerifier.ReadAndVerify(directory, LocalCheckpoint.Read(directory), out _);
        return commitsToReplay == 0 ? MvccStore.OpenExisting(directory, MvccStore.FileName, options.ToMvccOptions()) : throw new StorageIoException(
            $"The store in {directory.Path} needs recovery, because it was not closed and {commitsToReplay} commits are only in its log. Open it, or "
            + $"a copy of the directory, once without {nameof(options.ReadOnly)}.");
    }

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
            store.PausesMaintenanceOnDamage = true;
            if (log.LastIndex(LocalDirectory.LogGroup) < store.Durable.Index)
            {
                // Damage took the log's last entries, which the checkpoint has. Record where the log continues.
                log.Release(LocalDirectory.LogGroup, store.Durable.Index);
                log.LookForRoom();
            }
            LocalHistoryLimiter.ResumeSweep(store);
            LocalHistoryLimiter historyLimiter = new(store, options.HistoryBytesMax);
            replayedBytes = 0;
            List<WalEntry> entries = [];
            for (long last = log.LastIndex(LocalDirectory.LogGroup); store.Applied.Index < last; entries.Clear())
            {
                log.Read(LocalDirectory.LogGroup, store.Applied.Index + 1, last, savesSpace ? 1 : BytesPerTransactionMax, entries);
                Replay(store, entries, historyLimiter);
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

    private static void Replay(MvccStore store, List<WalEntry> entries, LocalHistoryLimiter historyLimiter)
    {
        using MvccWriteTransaction transaction = store.BeginWrite();
        foreach (WalEntry entry in entries)
        {
            if (!LocalChangeCodec.TryApply(entry.Payload, transaction) || transaction.Revision != entry.Tag)
                throw new StorageCorruptException(MvccStore.FileName, 0, $"commit {entry.Index} of the log does not lead to revision {entry.Tag}");
        }
        transaction.Commit(new StorePosition(historyLimiter.MeasureAndCompact(transaction), entries[^1].Index));
    }
}

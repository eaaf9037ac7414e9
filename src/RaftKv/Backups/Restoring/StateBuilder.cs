using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Makes the store that a plan describes: the copy of a full backup, with the changes since.</summary>
/// <param name="place">Where the files are.</param>
/// <param name="plan">Which of them.</param>
/// <param name="options">How the store is opened.</param>
/// <param name="progress">Hears how many files of how many are done; may be null.</param>
internal sealed class StateBuilder(BackupPlace place, RestorePlan plan, MvccOptions options, Action<long, long>? progress)
{
    /// <summary>Makes it, in place of a store that is there, and leaves it open.</summary>
    /// <exception cref="RaftKvException">A file cannot be read; the message names it, and the last state that does not need it.</exception>
    public MvccStore Build(IStorageDirectory directory, bool keepsHistory)
    {
        IReadOnlyList<BackupName> changes = plan.History.Between(CopyFull(directory), plan.Last);
        MvccStore store = MvccStore.Open(directory, options);
        try
        {
            using ChangeReplay replay = new(store, plan.Revision, keepsHistory);
            for (int done = 0; done < changes.Count; done++)
            {
                progress?.Invoke(done + 1, changes.Count + 1);
                Apply(replay, changes[done]);
            }
            replay.Complete(plan.History.Id);
            progress?.Invoke(changes.Count + 1, changes.Count + 1);
            return store;
        }
        catch
        {
            store.Dispose();
            throw;
        }
    }

    /// <summary>Whether an exception says that a backup's file is of no use, and not that the restore's own disk has failed.</summary>
    public static bool IsOfFile(Exception met) => met is InvalidDataException or StorageCorruptException or FileNotFoundException;

    private void Apply(ChangeReplay replay, BackupName file)
    {
        try
        {
            replay.Apply(file, place.Read(file));
        }
        catch (Exception e) when (IsOfFile(e))
        {
            throw Unusable([file], e);
        }
    }

    // An older full backup leads to the same state, by more changes.
    private BackupName CopyFull(IStorageDirectory directory)
    {
        List<BackupName> bad = [];
        Exception? first = null;
        foreach (BackupName full in plan.Fulls)
        {
            try
            {
                Copy(full, directory);
                return full;
            }
            catch (Exception e) when (IsOfFile(e))
            {
                bad.Add(full);
                first ??= e;
            }
        }
        throw Unusable(bad, first!);
    }

    private void Copy(BackupName full, IStorageDirectory directory)
    {
        progress?.Invoke(0, 1);
        using StoreRestore copy = StoreRestore.Begin(directory, length: 0);
        long offset = 0;
        foreach (ReadOnlyMemory<byte> piece in place.Read(full))
        {
            copy.Write(offset, piece.Span);
            offset += piece.Length;
        }
        copy.Complete();
    }

    private RaftKvException Unusable(List<BackupName> files, Exception cause) => BackupCatalog.Refusal(
        $"{files[0]} in {place} cannot be restored: {cause.Message.TrimEnd('.')}. {BackupCatalog.LastWithout(plan.History, files, plan.Revision)}",
        cause);
}

using RaftKv.Machine;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>The state from which a salvage begins: a checkpoint in a store's file, or nothing.</summary>
/// <param name="Folder">The state machine's folder, which is only read.</param>
/// <param name="FileName">The file, or null for an empty store.</param>
/// <param name="Position">The last entry that the state includes.</param>
/// <param name="MayBeSuperseded">Whether the file's other checkpoint is damaged, and may be the newer one.</param>
internal sealed record SalvageSource(IStorageDirectory Folder, string? FileName = null, LogPosition Position = default, bool MayBeSuperseded = false)
{
    public const string SetAsideFileName = MvccStore.FileName + MachineFiles.AsideSuffix;

    private static readonly MvccOptions Options = new() { CacheBytes = 16 << 20 };

    public string? FilePath => FileName is null ? null : Path.Combine(Folder.Path, FileName);

    public bool IsSetAside => FileName == SetAsideFileName;

    /// <summary>Chooses a folder's checkpoint. Returns null if it has no readable one.</summary>
    /// <remarks>A store that was set aside stays after its repair, so it counts only while no newer store has applied anything.</remarks>
    public static SalvageSource? Find(IStorageDirectory folder)
    {
        SalvageSource? current = Read(folder, MvccStore.FileName);
        bool isEmpty = !folder.Exists(MvccStore.FileName) || current?.Position == LogPosition.Zero;
        return isEmpty && folder.Exists(SetAsideFileName) ? Read(folder, SetAsideFileName) : current;
    }

    /// <summary>Returns a scratch copy of the folder, in which this state is <c>store.db</c>.</summary>
    public OverlayDirectory OpenCopy(IStorageFile? scratchFile = null)
    {
        OverlayDirectory copy = new(Folder, scratchFile);
        if (FileName is null)
            copy.Delete(MvccStore.FileName);
        else
            copy.Rename(FileName, MvccStore.FileName);
        return copy;
    }

    /// <summary>Verifies every page of the checkpoint.</summary>
    public bool IsIntact() => !MayBeSuperseded && IsReadableAnd(static store => store.Check().IsClean);

    /// <summary>Whether the checkpoint is the last one that a restore or a forced new cluster wrote.</summary>
    public bool BeginsNewHistory() => IsReadableAnd(static store =>
    {
        using MvccReadTransaction view = store.BeginRead();
        return StoredRecordTable.ReadRestoreRecord(view).Revision == view.Revision;
    });

    private static SalvageSource? Read(IStorageDirectory folder, string fileName)
    {
        if (!folder.Exists(fileName))
            return null;
        using IStorageFile file = folder.Open(fileName);
        return StoreSalvage.FindCheckpoint(file) is var (position, mayBeSuperseded)
            ? new SalvageSource(folder, fileName, new LogPosition(new Term(position.Term), new LogIndex(position.Index)), mayBeSuperseded)
            : null;
    }

    private bool IsReadableAnd(Func<MvccStore, bool> condition)
    {
        try
        {
            using OverlayDirectory copy = OpenCopy();
            StoreSalvage.DiscardOtherCheckpoint(copy);
            using MvccStore store = MvccStore.OpenUnguarded(copy, Options);
            return condition(store);
        }
        catch (StorageException error) when (error is StorageCorruptException or StorageIoException)
        {
            return false;
        }
    }
}

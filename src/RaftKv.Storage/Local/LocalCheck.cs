using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Local;

/// <summary>The defects of a local store's files.</summary>
/// <param name="LogDefects">The defects of the log, or null if it could not be checked.</param>
/// <param name="StoreDefects">The defects of the other files.</param>
/// <param name="HasAllCommits">Whether the log has every commit after the checkpoint.</param>
internal sealed record LocalCheck(IReadOnlyList<string>? LogDefects, IReadOnlyList<string> StoreDefects, bool HasAllCommits)
{
    /// <summary>What to do about the defects, or null if there are none.</summary>
    public string? Remedy => StoreDefects.Count > 0 || !HasAllCommits ? LocalDirectory.RepairAdvice
        : LogDefects is [] ? null : "No commit is lost. To replace the damaged log, open the store again and dispose it.";

    /// <summary>Checks what opening the store checks, which excludes most pages. The files must not change meanwhile.</summary>
    public static LocalCheck OfFiles(IStorageDirectory directory)
    {
        LocalCheckpoint? checkpoint = null;
        try
        {
            LocalDirectory.VerifyFiles(directory);
            checkpoint = LocalCheckpoint.Read(directory);
            LocalLogVerifier.ReadAndVerify(directory, checkpoint.Value, out List<WalDamage> harmlessDamage);
            return new([.. harmlessDamage.Select(static damage => damage.Describe())], [], HasAllCommits: true);
        }
        catch (StorageException error) when (IsDamage(error))
        {
            return checkpoint is null ? new(null, [error.Message], HasAllCommits: false) : new([error.Message], [], HasAllCommits: false);
        }
    }

    /// <summary>Checks all files and pages of a store that is not open.</summary>
    public static LocalCheck OfClosedStore(IStorageDirectory directory, Action<StoreProgress>? progress)
    {
        LocalCheck files = OfFiles(directory);
        return files.StoreDefects.Count > 0 ? files : files with { StoreDefects = StoreInspector.Check(directory, progress).Defects };
    }

    /// <summary>Whether an error means damage, as opposed to a file that is inaccessible or belongs to a later release.</summary>
    public static bool IsDamage(StorageException error) =>
        error is StorageCorruptException or WalFormatException { Damage.Kind: not WalDamageKind.NewerFormat };

    /// <summary>Adds these defects and the remedy to the report about the pages.</summary>
    public CheckReport ToReport(CheckReport pages)
    {
        LocalCheck all = this with { StoreDefects = [.. StoreDefects, .. pages.Defects] };
        string[] defects = [.. all.StoreDefects.Concat(LogDefects ?? []).Take(Trees.TreeChecker.DefectsMax)];
        if (defects.Length > 0)
            defects[^1] += $". {all.Remedy}";
        return new CheckReport(defects, pages.PagesReachable, pages.PagesFree, pages.Pages);
    }
}

using RaftKv.Diagnostics;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Builds the store for a restore plan: copies a full backup, then applies the change files that follow it.</summary>
/// <param name="reader">Reads the backup files.</param>
/// <param name="plan">The files to restore.</param>
/// <param name="options">The options for opening the store.</param>
/// <param name="progress">Receives the number of files processed and the total number. May be null.</param>
internal sealed class RestoredStoreBuilder(BackupReader reader, RestorePlan plan, MvccOptions options, Action<long, long>? progress)
{
    /// <summary>Describes facts that the files lack and an erasure that the restore undoes, or is null.</summary>
    public string? Warning { get; private set; }

    /// <summary>Builds the store and returns it open. Replaces any store in the directory.</summary>
    /// <exception cref="RaftKvException">
    /// A file cannot be read. The message includes the file and the last state that can be restored without it.
    /// </exception>
    public MvccStore Build(IStorageDirectory directory, bool keepsHistory)
    {
        IReadOnlyList<BackupFileName> changes = plan.History.ChangeFilesBetween(CopyUsableFullBackup(directory), plan.LastChangeFile);
        MvccStore store = MvccStore.Open(directory, options);
        try
        {
            using ChangeFileReplayer replay = new(store, plan.Revision, keepsHistory);
            foreach ((int done, (BackupFileName file, IEnumerable<ReadOnlyMemory<byte>> content)) in reader.ReadAll(changes).Index())
            {
                progress?.Invoke(done + 1, changes.Count + 1);
                Apply(replay, file, WithProgress(
                    content, size => $"has applied {done} of {changes.Count} change files, and has read {size} of {file}"));
            }
            replay.Complete(new BackupState { HistoryId = plan.History.Id, KeyId = reader.LastKeyId });
            Warning = UndoneErasureDetector.Describe(reader, plan) is { } erasure ? $"{replay.Warning} {erasure}".TrimStart() : replay.Warning;
            if (Warning is not null)
                reader.Reporter?.Warn(Warning);
            progress?.Invoke(changes.Count + 1, changes.Count + 1);
            return store;
        }
        catch
        {
            store.Dispose();
            throw;
        }
    }

    /// <summary>Whether an exception indicates an unusable backup file, as opposed to a failure of the local disk.</summary>
    public static bool IsBadFileError(Exception error) => error is InvalidDataException or StorageCorruptException or FileNotFoundException;

    private void Apply(ChangeFileReplayer replay, BackupFileName file, IEnumerable<ReadOnlyMemory<byte>> content)
    {
        try
        {
            replay.Apply(file, content);
        }
        catch (Exception e) when (IsBadFileError(e))
        {
            throw UnusableFileError([file], e);
        }
    }

    // If a full backup is unusable, falls back to an older one. That produces the same state with more changes to replay.
    private BackupFileName CopyUsableFullBackup(IStorageDirectory directory)
    {
        List<BackupFileName> unusable = [];
        Exception? firstError = null;
        foreach (BackupFileName full in plan.FullBackups)
        {
            try
            {
                Copy(full, directory);
                if (firstError is not null)
                {
                    reader.Reporter?.Warn(
                        $"The restore skipped {string.Join(", ", unusable)} as unusable: {firstError.Message.TrimEnd('.')}. It starts from "
                        + $"the older full backup {full}, which leads to the same state. Run 'raftkv snapshot status' to check the other files.");
                }
                return full;
            }
            catch (Exception e) when (IsBadFileError(e))
            {
                unusable.Add(full);
                firstError ??= e;
            }
        }
        throw UnusableFileError(unusable, firstError!);
    }

    private void Copy(BackupFileName full, IStorageDirectory directory)
    {
        progress?.Invoke(0, 1);
        using StoreImporter copy = new(directory);
        foreach (ReadOnlyMemory<byte> piece in WithProgress(reader.Read(full), size => $"has read {size} of the full backup {full}"))
            copy.Write(piece.Span);
        copy.Verify().Complete();
    }

    private IEnumerable<ReadOnlyMemory<byte>> WithProgress(IEnumerable<ReadOnlyMemory<byte>> content, Func<string, string> describe)
    {
        long bytes = 0;
        foreach (ReadOnlyMemory<byte> piece in content)
        {
            bytes += piece.Length;
            reader.Reporter?.ReportProgress(() => describe(FindingFormatter.FormatSize(bytes)));
            yield return piece;
        }
    }

    private RaftKvException UnusableFileError(List<BackupFileName> files, Exception cause) => BackupCatalog.RestoreError(
        $"{files[0]} in {reader} cannot be restored: {cause.Message.TrimEnd('.')}. {plan.DescribeFallback(files)}", cause);
}

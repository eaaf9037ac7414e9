using RaftKv.Diagnostics;
using RaftKv.Encryption;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Builds the store for a restore plan: copies a full backup, then applies the change files that follow it.</summary>
/// <param name="reader">Reads the backup files.</param>
/// <param name="plan">The files to restore.</param>
/// <param name="options">The options for opening the store.</param>
/// <param name="reportProgress">Receives the number of files processed and the total number. May be null.</param>
internal sealed class RestoredStoreBuilder(BackupReader reader, RestorePlan plan, MvccOptions options, Action<long, long>? reportProgress)
{
    private const string AllowAdvice =
        "set Restore:AllowsPlainFiles (raftkv snapshot restore: --allow-plain-files; raftkv serve: --restore-allow-plain-files)";

    private bool _hasWarnedOfPlainFile;

    /// <inheritdoc cref="RestoreOptions.AllowsPlainFiles"/>
    public required bool AllowsPlainFiles { get; init; }

    /// <summary>Describes facts that the files lack and an erasure that the restore undoes, or is null.</summary>
    public string? Warning { get; private set; }

    /// <summary>Builds the store and returns it open. Replaces any store in the directory.</summary>
    /// <exception cref="RaftKvException">
    /// A file cannot be read. The message includes the file and the last state that can be restored without it.
    /// </exception>
    public MvccStore Build(IStorageDirectory directory, bool keepsHistory)
    {
        IReadOnlyList<BackupFileName> changeFiles = plan.History.ChangeFilesBetween(CopyUsableFullBackup(directory), plan.LastChangeFile);
        MvccStore store = MvccStore.OpenUnguarded(directory, options);
        try
        {
            using ChangeFileReplayer replayer = new(store, plan.Revision, keepsHistory);
            foreach ((int fileIndex, (BackupFileName file, IEnumerable<ReadOnlyMemory<byte>> content)) in reader.ReadFiles(changeFiles).Index())
            {
                reportProgress?.Invoke(fileIndex + 1, changeFiles.Count + 1);
                ApplyChangeFile(
                    replayer, file,
                    WithProgress(
                        content, sizeText => $"has applied {fileIndex} of {changeFiles.Count} change files, and has read {sizeText} of {file}"));
            }
            replayer.FinishAndPersist(new BackupState { HistoryId = plan.History.Id, EncryptionKeyId = reader.LastFileEncryptionKeyId });
            Warning = UndoneErasureDetector.BuildWarning(reader, plan) is { } erasureWarning
                ? $"{replayer.MissingDataWarning} {erasureWarning}".TrimStart()
                : replayer.MissingDataWarning;
            if (Warning is not null)
                reader.Reporter?.Warn(Warning);
            reportProgress?.Invoke(changeFiles.Count + 1, changeFiles.Count + 1);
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

    private void ApplyChangeFile(ChangeFileReplayer replayer, BackupFileName file, IEnumerable<ReadOnlyMemory<byte>> content)
    {
        try
        {
            replayer.Apply(file, RequireTrusted(file, content));
        }
        catch (Exception e) when (IsBadFileError(e))
        {
            throw UnusableFileError([file], e);
        }
    }

    // If a full backup is unusable, falls back to an older one. That produces the same state with more changes to replay.
    private BackupFileName CopyUsableFullBackup(IStorageDirectory directory)
    {
        List<BackupFileName> unusableFiles = [];
        Exception? firstError = null;
        foreach (BackupFileName fullBackup in plan.CandidateFullBackups)
        {
            try
            {
                CopyFullBackup(fullBackup, directory);
                if (firstError is not null)
                {
                    reader.Reporter?.Warn(
                        $"The restore skipped {string.Join(", ", unusableFiles)} as unusable: {firstError.Message.TrimEnd('.')}. It starts from "
                        + $"the older full backup {fullBackup}, which leads to the same state. "
                        + "Run 'raftkv snapshot status' to check the other files.");
                }
                return fullBackup;
            }
            catch (Exception e) when (IsBadFileError(e))
            {
                unusableFiles.Add(fullBackup);
                firstError ??= e;
            }
        }
        throw UnusableFileError(unusableFiles, firstError!);
    }

    private void CopyFullBackup(BackupFileName fullBackup, IStorageDirectory directory)
    {
        reportProgress?.Invoke(0, 1);
        using StoreImporter importer = new(directory);
        foreach (ReadOnlyMemory<byte> piece in WithProgress(
            RequireTrusted(fullBackup, reader.ReadFile(fullBackup)), sizeText => $"has read {sizeText} of the full backup {fullBackup}"))
            importer.Write(piece.Span);
        importer.FlushAndVerify().Complete();
    }

    // A plain file counts as unusable, so an encrypted full backup takes the place of a plain one if it leads to the same state.
    private IEnumerable<ReadOnlyMemory<byte>> RequireTrusted(BackupFileName file, IEnumerable<ReadOnlyMemory<byte>> content)
    {
        using IEnumerator<ReadOnlyMemory<byte>> pieces = content.GetEnumerator();
        bool hasPiece = pieces.MoveNext();
        if (reader.DecryptionKeys.Distrusts(reader.LastFileEncryptionKeyId))
        {
            if (!AllowsPlainFiles)
                throw new InvalidDataException($"it {BackupKeyRing.DescribePlainFile(AllowAdvice)}");
            if (!_hasWarnedOfPlainFile)
                reader.Reporter?.Warn($"{file} is not encrypted, so its authenticity cannot be verified with the encryption key.");
            _hasWarnedOfPlainFile = true;
        }
        for (; hasPiece; hasPiece = pieces.MoveNext())
            yield return pieces.Current;
    }

    private IEnumerable<ReadOnlyMemory<byte>> WithProgress(IEnumerable<ReadOnlyMemory<byte>> content, Func<string, string> describe)
    {
        long bytesRead = 0;
        foreach (ReadOnlyMemory<byte> piece in content)
        {
            bytesRead += piece.Length;
            reader.Reporter?.ReportProgress(() => describe(FindingFormatter.FormatSize(bytesRead)));
            yield return piece;
        }
    }

    private RaftKvException UnusableFileError(List<BackupFileName> files, Exception cause) => BackupCatalog.CreateRestoreError(
        $"{files[0]} in {reader} cannot be restored: {cause.Message.TrimEnd('.')}. {plan.DescribeNewestStateWithout(files)}", cause);
}

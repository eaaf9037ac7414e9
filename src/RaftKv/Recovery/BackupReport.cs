using RaftKv.Backups;

namespace RaftKv;

/// <summary>The result of verifying all files in a backup folder or target.</summary>
public sealed class BackupReport
{
    private BackupReport(IReadOnlyList<BackupRange> ranges, IReadOnlyList<string> defects) => (Ranges, Defects) = (ranges, defects);

    /// <summary>The revisions that can be restored from the intact files, oldest first.</summary>
    public IReadOnlyList<BackupRange> Ranges { get; }

    /// <summary>One message for each file that is truncated, damaged, archived or missing, and one for each missing key.</summary>
    public IReadOnlyList<string> Defects { get; }

    /// <summary>Reads every backup file and verifies its checksums. The call blocks until it is done.</summary>
    /// <param name="options">The folder or target to verify, and its encryption keys. The other options are ignored.</param>
    /// <param name="progress">Receives the number of files processed and the total number. May be null.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="ArgumentException">The options specify neither a folder nor a target.</exception>
    public static BackupReport Examine(RestoreOptions options, Action<long, long>? progress = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        IBackupTarget target = BackupReader.ResolveTarget(options.Folder, options.Target);
        return Examine(
            new BackupReader(target, TimeProvider.System, null, cancellationToken) { DecryptionKeys = options.CreateKeyRing() }, progress);
    }

    internal static BackupReport Examine(BackupReader reader, Action<long, long>? progress)
    {
        BackupCatalog catalog = new(reader);
        IReadOnlyList<BackupHistory> histories = catalog.Histories;
        (long verifiedFileCount, long totalFileCount) = (0, histories.Sum(static history => history.FullBackups.Count + history.ChangeFiles.Count));
        (List<BackupRange> ranges, List<string> defects, HashSet<string> missingKeyMessages) = ([], [], []);
        foreach (BackupHistory history in histories)
        {
            List<BackupFileName> intactFiles = [];
            foreach ((BackupFileName file, IEnumerable<ReadOnlyMemory<byte>> content) in reader.ReadFiles(
                [.. history.FullBackups, .. history.ChangeFiles]))
            {
                try
                {
                    if (FindDefect(content) is { } defect)
                        defects.Add($"{file}: {defect.TrimEnd('.')}.");
                    else
                        intactFiles.Add(file);
                }
                catch (RaftKvException missingKeyError)
                {
                    // Thousands of files may need the same key. Their messages differ only in the file's name.
                    if (missingKeyMessages.Add(missingKeyError.Message.Replace(file, "", StringComparison.Ordinal)))
                        defects.Add(missingKeyError.Message);
                }
                progress?.Invoke(++verifiedFileCount, totalFileCount);
            }
            defects.AddRange(history.ChangeFilesMissingParent().Select(static file => $"{file}: the file before it is missing."));
            ranges.AddRange(BackupCatalog.RestorableRanges(new BackupHistory(history.Id, intactFiles)).Select(static range => new BackupRange
            {
                History = BackupFileName.ToDisplayString(range.Last.HistoryId),
                FirstRevision = range.First.Revision,
                FirstTime = range.First.CapturedAt,
                LastRevision = range.Last.Revision,
                LastTime = range.Last.CapturedAt,
            }));
        }
        defects.AddRange(catalog.FullBackupsAfterLastChangeFile.Select(static file => $"{file}: the change file after it is missing."));
        return new BackupReport(ranges, defects);
    }

    private static string? FindDefect(IEnumerable<ReadOnlyMemory<byte>> content)
    {
        try
        {
            return content.Sum(static piece => (long)piece.Length) > 0 ? null : "it is empty";
        }
        catch (Exception e) when (RestoredStoreBuilder.IsBadFileError(e))
        {
            return e.Message;
        }
    }
}

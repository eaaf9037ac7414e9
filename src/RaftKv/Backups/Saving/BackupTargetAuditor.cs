using RaftKv.Calls;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Compares one listing of the backup target with the cluster's recorded <see cref="BackupState"/>.</summary>
internal sealed class BackupTargetAuditor(BackupJob job, StoreReader reader, IReadOnlyList<string> fileNames, BackupState state)
{
    // A diverged copy of the cluster nearly always differs in the first overlapping file.
    private const int ComparedFilesMax = 3;

    private readonly BackupHistoryGraph _historyGraph = new(fileNames);

    public BackupHistory History => field ??= _historyGraph.GetHistory(state.HistoryId);

    /// <summary>The last revision that the cluster knows to be in the target.</summary>
    public long LastSavedRevision => state.LastChangeFile?.Revision ?? state.LastSuccessRevision;

    /// <summary>Whether the target has every file from the recorded full backup to the recorded last file.</summary>
    public bool IsChainComplete =>
        state is { LastChangeFile: { } lastChangeFile, LastFullBackup: { } lastFullBackup } && History.Contains(lastChangeFile)
            && History.BaseFullBackupsFor(lastChangeFile).Contains(lastFullBackup);

    /// <summary>Whether a restore would choose a file other than the recorded last one. If so, a new file is needed even without changes.</summary>
    public bool IsRecordedLastFileSuperseded =>
        History.ChangeFiles.Count > 0 && (History.NewestChangeFile != state.LastChangeFile || _historyGraph.IsReplaced(History));

    /// <summary>The replacement markers that must still be written if this history replaces another.</summary>
    public IEnumerable<HistoryReplacementMarker> MissingReplacementMarkers =>
        state.ReplacedHistoryId == 0
            ? []
            : _historyGraph.MissingReplacementMarkers(state.HistoryId, state.ReplacedHistoryId, state.LastRevisionBeforeFork);

    /// <summary>
    /// Whether the history has files that this cluster cannot have written. That happens if its data directories were cloned or replaced with a copy.
    /// A leader that failed before recording its file also leaves an unknown file, but that file matches the store.
    /// </summary>
    public async Task<bool> HasForeignFilesAsync()
    {
        if (History.ChangeFiles.Count == 0 || History.NewestChangeFile == state.LastChangeFile)
            return false;
        (BackupFileName newestChangeFile, long storeRevision) = (History.NewestChangeFile, reader.WithPinnedStore(static store => store.Revision));
        if (newestChangeFile.Revision > storeRevision)
            return true;
        // Two branches at one revision differ only in leases and records. That is a divergence too: a restore would choose the other, longer branch.
        if (newestChangeFile.Revision == storeRevision && IsChainComplete && newestChangeFile.ParentId != state.LastChangeFile!.Id
            && (newestChangeFile.ParentId == 0 || newestChangeFile.ParentId != state.LastChangeFile.ParentId))
            return true;
        return await HasDifferentWritesAsync().InPlace();
    }

    /// <summary>Whether the history's unrecorded files have other writes than the store, for the same revisions.</summary>
    public async Task<bool> HasDifferentWritesAsync()
    {
        MvccReadTransaction view = job.OpenView(static store => store.BeginRead());
        foreach (BackupFileName unrecordedFile in History.ChangeFiles
            .Where(file => file.Revision > Math.Max(Math.Max(LastSavedRevision, view.CompactedRevision), file.FromRevision))
            .Take(ComparedFilesMax))
        {
            long afterRevision = Math.Max(unrecordedFile.FromRevision, view.CompactedRevision);
            using Stream? file = await OpenUnlessArchivedAsync(unrecordedFile).InPlace();
            if (file is not null
                && ChangeFileParser.HaveDifferentWrites(
                    job.ReadFile(unrecordedFile, file), ChangeFileEncoder.EncodeKeyVersionsAfter(job, view, afterRevision), afterRevision,
                    unrecordedFile.Revision))
                return true;
        }
        return false;
    }

    /// <summary>Returns the partial files that a killed writer of this history left behind.</summary>
    public IEnumerable<string> AbandonedPartialFiles(BackupFileName? fileInProgress) => fileNames.Where(
        name => name.EndsWith(FolderBackupTarget.PartialSuffix, StringComparison.Ordinal)
        && name[..^FolderBackupTarget.PartialSuffix.Length] is var finalName && finalName != fileInProgress?.ToString()
        && (BackupFileName.Parse(finalName)?.HistoryId ?? HistoryReplacementMarker.Parse(finalName)?.HistoryId
            ?? ContinuedRestoreMarker.Parse(finalName)?.HistoryId) == state.HistoryId);

    private async Task<Stream?> OpenUnlessArchivedAsync(BackupFileName name)
    {
        try
        {
            return await job.TryOpenFileAsync(name).InPlace();
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }
}

using RaftKv.Calls;

namespace RaftKv.Backups;

/// <summary>Compares one listing of the backup target with the cluster's recorded <see cref="BackupState"/>.</summary>
internal sealed class TargetAudit(BackupJob job, StoreReader reader, IReadOnlyList<string> names, BackupState state)
{
    // A diverged copy of the cluster nearly always differs in the first overlapping file.
    private const int ComparedFilesMax = 3;

    private readonly BackupListing _listing = new(names);

    public BackupHistory History => field ??= _listing.GetHistory(state.History);

    /// <summary>The last revision that the cluster knows to be in the target.</summary>
    public long KnownRevision => state.Last?.Revision ?? state.GoodRevision;

    /// <summary>Whether the target has every file from the recorded full backup to the recorded last file.</summary>
    public bool IsChainComplete => state is { Last: { } last, Full: { } full } && History.Contains(last) && History.FullsBefore(last).Contains(full);

    /// <summary>Whether a restore would choose a file other than the recorded last one. If so, a new file is needed even without changes.</summary>
    public bool IsSuperseded => History.Changes.Count > 0 && (History.Head != state.Last || _listing.IsReplaced(History));

    /// <summary>The replacement markers that must still be written if this history replaces another.</summary>
    public IEnumerable<HistoryReplacement> MissingMarkers =>
        state.Origin == 0 ? [] : _listing.MissingMarkers(state.History, state.Origin, state.SharedRevision);

    /// <summary>
    /// Whether the history has files that this cluster cannot have written. That happens if its data directories were cloned or replaced with a copy.
    /// A leader that failed before recording its file also leaves an unknown file, but that file matches the store.
    /// </summary>
    public async Task<bool> HasDivergedAsync()
    {
        if (History.Changes.Count == 0 || History.Head == state.Last)
            return false;
        (BackupName head, long revision) = (History.Head, reader.Use(static store => store.Revision));
        if (head.Revision > revision)
            return true;
        // Two branches at one revision differ only in leases and records. That is a divergence too: a restore would choose the other, longer branch.
        if (head.Revision == revision && IsChainComplete && head.Parent != state.Last!.Id && (head.Parent == 0 || head.Parent != state.Last.Parent))
            return true;
        ChangeSource local = new(job);
        foreach (BackupName unrecorded in History.Changes
            .Where(file => file.Revision > Math.Max(Math.Max(KnownRevision, local.CompactedRevision), file.From)).Take(ComparedFilesMax))
        {
            long after = Math.Max(unrecorded.From, local.CompactedRevision);
            using Stream? file = await OpenUnlessArchivedAsync(unrecorded).InPlace();
            if (file is not null && ChangeEntries.HaveConflict(job.ReadFile(unrecorded, file), local.Versions(after), after, unrecorded.Revision))
                return true;
        }
        return false;
    }

    /// <summary>Returns the partial files that a killed writer of this history left behind.</summary>
    public IEnumerable<string> AbandonedPartialFiles(BackupName? running) => names.Where(
        name => name.EndsWith(FolderTarget.PartialSuffix, StringComparison.Ordinal)
        && name[..^FolderTarget.PartialSuffix.Length] is var finalName && finalName != running?.ToString()
        && (BackupName.Parse(finalName)?.History ?? HistoryReplacement.Parse(finalName)?.History) == state.History);

    private async Task<Stream?> OpenUnlessArchivedAsync(BackupName name)
    {
        try
        {
            return await job.OpenAsync(name).InPlace();
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }
}

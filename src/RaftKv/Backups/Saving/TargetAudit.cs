using RaftKv.Calls;

namespace RaftKv.Backups;

/// <summary>Compares one listing of the backup target with the cluster's recorded <see cref="BackupState"/>.</summary>
internal sealed class TargetAudit(BackupJob job, StoreReader reader, IReadOnlyList<string> names, BackupState state)
{
    // A diverged copy of the cluster nearly always differs in the first overlapping file.
    private const int ComparedFilesMax = 3;

    private readonly BackupListing _listing = new(names);

    public BackupHistory History => field ??= _listing.Of(state.History);

    /// <summary>The last revision that the cluster knows to be in the target.</summary>
    public long KnownRevision => state.Last?.Revision ?? state.GoodRevision;

    /// <summary>Whether the target has every file from the recorded full backup to the recorded last file.</summary>
    public bool IsChainWhole => state is { Last: { } last, Full: { } full } && History.Has(last) && History.FullsBefore(last).Contains(full);

    /// <summary>Whether a restore would choose a file other than the recorded last one. If so, a new file is needed even without changes.</summary>
    public bool IsOvertaken => History.Changes.Count > 0 && (History.Head != state.Last || _listing.IsReplaced(History));

    /// <summary>The succession files that must still be written if this history replaces another.</summary>
    public IEnumerable<HistoryReplacement> Claims => state.Origin == 0 ? [] : _listing.Claims(state.History, state.Origin, state.SharedRevision);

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
        // At equal revisions, branches differ only in leases and records. A restore would choose the longer branch, which is not this cluster's.
        if (head.Revision == revision && IsChainWhole && head.Parent != state.Last!.Id && (head.Parent == 0 || head.Parent != state.Last.Parent))
            return true;
        ChangeSource own = new(job);
        foreach (BackupName rival in History.Changes
            .Where(file => file.Revision > Math.Max(Math.Max(KnownRevision, own.CompactedRevision), file.From)).Take(ComparedFilesMax))
        {
            long after = Math.Max(rival.From, own.CompactedRevision);
            using Stream? file = await OpenUnlessArchivedAsync(rival).InPlace();
            if (file is not null && ChangeEntries.Conflict(job.ReadFile(rival, file), own.Versions(after), after, rival.Revision))
                return true;
        }
        return false;
    }

    /// <summary>Returns the partial files that a killed writer of this history left behind.</summary>
    public IEnumerable<string> LeftOvers(BackupName? running) => names.Where(name => name.EndsWith(FolderTarget.Partial, StringComparison.Ordinal)
        && name[..^FolderTarget.Partial.Length] is var whole && whole != running?.ToString()
        && (BackupName.Parse(whole)?.History ?? HistoryReplacement.Parse(whole)?.History) == state.History);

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

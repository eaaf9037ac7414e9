using RaftKv.Calls;

namespace RaftKv.Backups;

/// <summary>One listing of the target, compared with what the cluster has on record.</summary>
internal sealed class TargetAudit(BackupJob job, StoreReader reader, IReadOnlyList<string> names, BackupState state)
{
    // A copy that has diverged nearly always differs in the first file that overlaps.
    private const int ComparedFilesMax = 3;

    private readonly BackupListing _listing = new(names);

    public BackupHistory History => field ??= _listing.Of(state.History);

    /// <summary>The last revision that the cluster knows to be in the target.</summary>
    public long KnownRevision => state.Last?.Revision ?? state.GoodRevision;

    /// <summary>Whether the files on record still lead from the full backup to the last file.</summary>
    public bool IsChainWhole => state is { Last: { } last, Full: { } full } && History.Has(last) && History.FullsBefore(last).Contains(full);

    /// <summary>Whether a restore would choose another file than the last one on record, so that a new one is needed even without changes.</summary>
    public bool IsOvertaken => History.Changes.Count > 0 && (History.Head != state.Last || _listing.IsReplaced(History));

    /// <summary>The claims that are still to be stored for a history that replaces another.</summary>
    public IEnumerable<Succession> Claims => state.Origin == 0 ? [] : _listing.Claims(state.History, state.Origin, state.SharedRevision);

    /// <summary>
    /// Whether the history has files that this cluster cannot have written, because its directories were put back from a copy or cloned. A leader
    /// that failed before it could record a file leaves one too, but that file agrees with the store.
    /// </summary>
    public async Task<bool> HasDivergedAsync()
    {
        if (History.Changes.Count == 0 || History.Head == state.Last)
            return false;
        (BackupName head, long revision) = (History.Head, reader.Use(static store => store.Revision));
        if (head.Revision > revision)
            return true;
        // At one revision only leases and records differ, and the longer branch is restored.
        if (head.Revision == revision && IsChainWhole && head.Parent != state.Last!.Id && (head.Parent == 0 || head.Parent != state.Last.Parent))
            return true;
        ChangeSource own = new(job);
        foreach (BackupName rival in History.Changes
            .Where(file => file.Revision > Math.Max(Math.Max(KnownRevision, own.CompactedRevision), file.From)).Take(ComparedFilesMax))
        {
            long after = Math.Max(rival.From, own.CompactedRevision);
            using Stream? file = await job.OpenAsync(rival).InPlace();
            if (file is not null && ChangeEntries.Conflict(job.Paced(BackupFrames.Read(rival, file)), own.Versions(after), after, rival.Revision))
                return true;
        }
        return false;
    }

    /// <summary>Files that a killed writer did not finish.</summary>
    public IEnumerable<string> LeftOvers(BackupName? running) => names.Where(name => name.EndsWith(FolderTarget.Partial, StringComparison.Ordinal)
        && name[..^FolderTarget.Partial.Length] is var whole && whole != running?.ToString()
        && (BackupName.Parse(whole)?.History ?? Succession.Parse(whole)?.History) == state.History);
}

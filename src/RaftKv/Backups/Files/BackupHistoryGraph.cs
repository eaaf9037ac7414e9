namespace RaftKv.Backups;

/// <summary>The backup histories in a target, and which history replaces which. Replacement is determined without clocks.</summary>
internal sealed class BackupHistoryGraph
{
    private readonly HistoryReplacementMarker[] _replacementMarkers;

    public BackupHistoryGraph(IReadOnlyList<string> fileNames)
    {
        _replacementMarkers = [.. fileNames.Select(HistoryReplacementMarker.Parse).OfType<HistoryReplacementMarker>()];
        BackupHistory[] allHistories =
        [
            .. fileNames.Select(BackupFileName.Parse).OfType<BackupFileName>().GroupBy(static file => file.HistoryId)
                .Select(static files => new BackupHistory(files.Key, files)),
        ];
        Histories =
        [
            .. allHistories.Where(static history => history.ChangeFiles.Count > 0)
                .OrderBy(history => SelfAndPredecessorIds(history.Id).Count).ThenBy(static history => history.NewestChangeFile.CapturedAt)
                .ThenBy(static history => history.Id),
        ];
        FullBackupsWithoutHistory = [.. allHistories.Except(Histories).SelectMany(static history => history.FullBackups)];
    }

    /// <summary>The full backups of the histories that have no change files.</summary>
    public IReadOnlyList<BackupFileName> FullBackupsWithoutHistory { get; }

    /// <summary>The histories that have change files. Each comes after the histories that it replaces.</summary>
    public IReadOnlyList<BackupHistory> Histories { get; }

    public BackupHistory GetHistory(ulong id) => Histories.FirstOrDefault(history => history.Id == id) ?? new BackupHistory(id, []);

    /// <summary>Whether another history has replaced the given one, and the given one has had no new file since.</summary>
    public bool IsReplaced(BackupHistory history) => history.ChangeFiles.Count > 0
        && Array.Exists(
            _replacementMarkers,
            marker => (marker.PredecessorHistoryId, marker.PredecessorLastFileId) == (history.Id, history.NewestChangeFile.Id)
                && GetHistory(marker.HistoryId).ChangeFiles.Count > 0);

    /// <summary>Returns a history and the histories that it replaces, newest first.</summary>
    public IEnumerable<BackupHistory> SelfAndReplacedHistories(BackupHistory history) =>
        Histories.Where(other => other != history && SelfAndPredecessorIds(history.Id).Contains(other.Id)).Reverse().Prepend(history);

    /// <summary>Returns the histories that replace a history, newest first.</summary>
    public BackupHistory[] HistoriesThatReplace(BackupHistory history) =>
        [.. Histories.Where(other => other != history && SelfAndPredecessorIds(other.Id).Contains(history.Id)).Reverse()];

    /// <summary>Returns the last revision that has the same meaning in a history and in all its successors.</summary>
    public long LastRevisionBeforeFork(BackupHistory history) =>
        _replacementMarkers.Where(marker => marker.PredecessorHistoryId == history.Id).Min(static marker => (long?)marker.LastSharedRevision)
            ?? long.MaxValue;

    /// <summary>
    /// Returns the highest revision in any history with a common ancestor. Related IDs share a half: a restore keeps the upper 32 bits, and a copied
    /// data directory the lower 32.
    /// </summary>
    public long MaxRevisionOfRelatedHistories(BackupHistory history) =>
        TransitiveClosure(
            history.Id, id => Histories.Select(static other => other.Id).Where(other => other >> 32 == id >> 32 || (uint)other == (uint)id))
            .Max(id => GetHistory(id).NewestChangeFile.Revision);

    /// <summary>Returns the replacement markers that a new history must still write in order to replace its origin.</summary>
    public IEnumerable<HistoryReplacementMarker> MissingReplacementMarkers(ulong successorHistoryId, ulong originHistoryId, long lastSharedRevision)
    {
        HashSet<ulong> relatedHistoryIds = TransitiveClosure(
            originHistoryId,
            id => _replacementMarkers.Where(marker => marker.HistoryId == id || marker.PredecessorHistoryId == id)
                .SelectMany(static marker => (ulong[])[marker.HistoryId, marker.PredecessorHistoryId]).Where(other => other != successorHistoryId));
        BackupHistory[] lineage = [.. Histories.Where(history => relatedHistoryIds.Contains(history.Id))];
        // A restore from an earlier history also replaces the later related histories, unless more than one history may still be in use.
        bool isSingleLineage = lineage.Count(history => !IsReplaced(history)) <= 1;
        return lineage.Where(
            history => (isSingleLineage || history.Id == originHistoryId) && !SelfAndPredecessorIds(successorHistoryId).Contains(history.Id))
            .Select(history => new HistoryReplacementMarker(successorHistoryId, history.Id, history.NewestChangeFile.Id, lastSharedRevision));
    }

    private static HashSet<ulong> TransitiveClosure(ulong startId, Func<ulong, IEnumerable<ulong>> getNeighbors)
    {
        HashSet<ulong> reachedIds = [startId];
        for (Queue<ulong> idsToVisit = new(reachedIds); idsToVisit.TryDequeue(out ulong id);)
        {
            foreach (ulong neighborId in getNeighbors(id).Where(reachedIds.Add))
                idsToVisit.Enqueue(neighborId);
        }
        return reachedIds;
    }

    // Returns the history and all its direct and indirect predecessors.
    private HashSet<ulong> SelfAndPredecessorIds(ulong historyId) =>
        TransitiveClosure(
            historyId, id => _replacementMarkers.Where(marker => marker.HistoryId == id).Select(static marker => marker.PredecessorHistoryId));
}

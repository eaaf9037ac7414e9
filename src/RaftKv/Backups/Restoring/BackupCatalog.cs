namespace RaftKv.Backups;

/// <summary>
/// Lists the backups in a target, and chooses the state to restore. Fails rather than silently choosing an older or ambiguous state.
/// </summary>
internal sealed class BackupCatalog(BackupReader reader)
{
    private const int ComparedFilesMax = 3;

    private readonly BackupListing _listing = new(reader.List());

    /// <inheritdoc cref="BackupListing.Histories"/>
    public IReadOnlyList<BackupHistory> Histories => _listing.Histories;

    public static RaftKvException RestoreError(string message, Exception? cause = null) =>
        new(message, WriteOutcome.NotApplied, null, cause) { Error = RaftKvError.Storage };

    /// <summary>Returns the contiguous ranges of restorable revisions, oldest first.</summary>
    public static List<(BackupName First, BackupName Last)> Ranges(BackupHistory history) =>
    [
        .. history.Restorable().Index().GroupBy(static entry => entry.Item.Full).OrderBy(static chain => chain.Last().Index)
            .Select(static chain => (chain.Key, chain.Last().Item.Changes)),
    ];

    /// <exception cref="RaftKvException">There is no such state, or the request is ambiguous.</exception>
    public RestorePlan Choose(RestoreOptions options, DateTimeOffset now)
    {
        BackupHistory[] lineage = [.. _listing.Lineage(SelectHistory(options.History))];
        long newest = _listing.NewestRevision(lineage[0]);
        string? warning = null;
        foreach ((int index, BackupHistory history) in lineage.Index())
        {
            RestorePlan[] plans = [.. Candidates(history, options, now).Select(last =>
                new RestorePlan(history, last, options.Revision == 0 ? last.Revision : options.Revision, newest)
                {
                    Predecessors = lineage[(index + 1)..], Successors = _listing.Successors(history), Warning = warning,
                })];
            // Skip an unfinished history. The cluster never reported its writes as saved, so the previous history has the last good backup.
            if (plans.Length > 0 && history.IsUnfinished && history != lineage[^1] && options is { Revision: 0, History: null or "" })
            {
                warning ??= $"The newer history {BackupName.Describe(history.Id)} was skipped, because it has no complete full backup. "
                    + $"Its writes, up to revision {history.Head.Revision} of {BackupName.Describe(history.Head.Time)}, are not restored.";
                continue;
            }
            if (plans.Length > 0 && history != lineage[0] && options.Revision > _listing.SharedRevision(history))
            {
                throw RestoreError(
                    $"Revision {options.Revision} exists only in the abandoned history {BackupName.Describe(history.Id)}, and the newer backup "
                    + $"history {BackupName.Describe(lineage[0].Id)} may reuse that number for a different write. To restore the revision, specify "
                    + "the abandoned history (--history, or Restore:History).");
            }
            if (plans.FirstOrDefault(static plan => plan.Fulls.Any()) is { } plan)
                return RequireOneBranch(plan);
            if (plans is [var broken, ..])
                throw RestoreError($"{DescribeMissingFile(broken)} {broken.DescribeFallback([])}");
        }
        string requested = options.Time is { } time ? $"state of {BackupName.Describe(time)} or before" : $"revision {options.Revision}";
        IEnumerable<string> ranges = lineage.Reverse().SelectMany(Ranges).TakeLast(10).Select(static range =>
            $"{range.First.Revision} to {range.Last.Revision} (until {BackupName.Describe(range.Last.Time)})");
        throw RestoreError(
            $"{reader} has no {requested}. The revisions that can be restored are: {string.Join(", ", ranges.DefaultIfEmpty("none"))}.");
    }

    /// <summary>Rebuilds the plan of a restore that an earlier leader began.</summary>
    /// <exception cref="RaftKvException">The target lacks files that the plan needs.</exception>
    public RestorePlan Resume(BackupName last, long revision, long newest) =>
        _listing.GetHistory(last.History) is var found && found.Contains(last) && new RestorePlan(found, last, revision, newest) is var plan
            && plan.Fulls.Any()
            ? plan with { Predecessors = [.. _listing.Lineage(found).Skip(1)], Successors = _listing.Successors(found) }
            : throw RestoreError(
                $"The restore of {last} cannot be resumed, because {reader} lacks that file or an earlier file of its backup chain.");

    // Returns the best candidate first. Several files may end at one revision, because leases and records change without a new revision. The last of
    // those files wins.
    private static IEnumerable<BackupName> Candidates(BackupHistory history, RestoreOptions options, DateTimeOffset now)
    {
        if (options.Time is { } time)
            return PointInTimeSearch.Choose(history.MainChain(), time, now) is { } saved ? [saved] : [];
        if (options.Revision == 0)
            return [history.Head];
        BackupName[] main = [.. history.MainChain().Where(ContainsRevision).Reverse().OrderBy(file => file.Revision != options.Revision)];
        return main.Union(history.Changes.Where(ContainsRevision));

        bool ContainsRevision(BackupName file) => file.From <= options.Revision && options.Revision <= file.Revision;
    }

    private string DescribeMissingFile(RestorePlan plan) => plan.History.Ancestry(plan.Last).Last() is var first && first.Parent == 0
        ? $"{reader} lacks the full backup *-{first.Id:x12}.full, which {first} follows; it may never have been completed."
        : $"{reader} lacks the file *-{first.From}-{first.Parent:x12}-*.changes, which {first} follows.";

    private BackupHistory SelectHistory(string? historyId)
    {
        if (Histories.Count == 0)
        {
            throw RestoreError(
                $"{reader} holds no backup. Specify the folder or target that has the backups, or remove the restore setting to start empty.");
        }
        BackupHistory[] matches = string.IsNullOrEmpty(historyId)
            ? [.. Histories.Where(history => !_listing.IsReplaced(history))]
            : [.. Histories.Where(history => BackupName.Describe(history.Id) == historyId)];
        if (matches is [var match])
            return match;
        IEnumerable<string> descriptions = Histories.Select(static history =>
            $"{BackupName.Describe(history.Id)} (revision {history.Head.Revision} of {BackupName.Describe(history.Head.Time)}"
            + (history.Fulls.Count == 0 ? ", without a full backup)" : ")"));
        throw RestoreError(
            $"{reader} holds the backups of {(string.IsNullOrEmpty(historyId) ? "several clusters" : $"no cluster {SecretText.Redact(historyId)}")}. "
            + $"Name one of these as the history to restore (--history, or Restore:History): {string.Join(", ", descriptions)}.");
    }

    // A cluster whose data directories were replaced with a copy starts a new history. Earlier builds instead wrote a side branch with lower
    // revisions and later timestamps. Detect that branch, because it makes the restore ambiguous.
    private RestorePlan RequireOneBranch(RestorePlan plan)
    {
        BackupHistory history = plan.History;
        BackupName[] main = [.. history.Ancestry(history.Head)];
        IEnumerable<(BackupName Own, BackupName Rival)> overlaps =
            from sideFile in history.Changes.Where(file => file.Time > history.Head.Time && file.From < plan.Revision).Except(main)
            from mainFile in main
            where Math.Max(mainFile.From, sideFile.From) < Math.Min(mainFile.Revision, sideFile.Revision)
            select (mainFile, sideFile);
        foreach ((BackupName mainFile, BackupName sideFile) in overlaps.Take(ComparedFilesMax))
        {
            if (ChangeEntries.HaveConflict(
                reader.Read(mainFile), reader.Read(sideFile), Math.Max(mainFile.From, sideFile.From), Math.Min(mainFile.Revision, sideFile.Revision)))
            {
                throw RestoreError(
                    $"{mainFile} and {sideFile} in {reader} hold different writes for the same revisions, because a data directory was put back "
                    + "from a copy or cloned. Move the unwanted file, and the change files that follow it, out of the backup target.");
            }
        }
        return plan;
    }
}

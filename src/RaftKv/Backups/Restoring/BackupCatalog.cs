using RaftKv.Machine;

namespace RaftKv.Backups;

/// <summary>
/// Lists the backups in a target, and chooses the state to restore. Fails rather than silently choosing an older or ambiguous state.
/// </summary>
internal sealed class BackupCatalog(BackupReader reader)
{
    private const int ComparedFilesMax = 3;

    private readonly BackupHistoryGraph _historyGraph = new(reader.ListFileNames());

    /// <inheritdoc cref="BackupHistoryGraph.Histories"/>
    public IReadOnlyList<BackupHistory> Histories => _historyGraph.Histories;

    /// <summary>The full backups which show that the newest change files are missing.</summary>
    public IEnumerable<BackupFileName> FullBackupsAfterLastChangeFile =>
        Histories.SelectMany(static history => history.FullBackupsAfterLastChangeFile).Concat(
            _historyGraph.FullBackupsWithoutHistory.Where(file => Histories.All(history => file.CapturedAt > history.NewestChangeFile.CapturedAt)));

    public static RaftKvException CreateRestoreError(string message, Exception? cause = null) =>
        new(message, WriteOutcome.NotApplied, null, cause) { Error = RaftKvError.Storage };

    /// <summary>Returns the contiguous ranges of restorable revisions, oldest first.</summary>
    public static List<(BackupFileName First, BackupFileName Last)> RestorableRanges(BackupHistory history) =>
    [
        .. history.RestorableFiles().Index().GroupBy(static entry => entry.Item.Full).OrderBy(static chain => chain.Last().Index)
            .Select(static chain => (chain.Key, chain.Last().Item.Changes)),
    ];

    /// <exception cref="RaftKvException">There is no such state, or the request is ambiguous.</exception>
    public RestorePlan ChoosePlan(RestoreOptions options, DateTimeOffset now)
    {
        BackupHistory[] lineage = [.. _historyGraph.SelfAndReplacedHistories(SelectHistory(options.History))];
        long highestKnownRevision = _historyGraph.MaxRevisionOfRelatedHistories(lineage[0]);
        string? warning = null;
        foreach ((int index, BackupHistory history) in lineage.Index())
        {
            RestorePlan[] plans = [.. FindCandidateFiles(history, options, now).Select(lastChangeFile =>
                new RestorePlan(history, lastChangeFile, options.Revision == 0 ? lastChangeFile.Revision : options.Revision, highestKnownRevision)
                {
                    ReplacedHistories = lineage[(index + 1)..], ReplacingHistories = _historyGraph.HistoriesThatReplace(history),
                    SkippedHistoryWarning = warning,
                })];
            // Skip an unfinished history. The cluster never reported its writes as saved, so the previous history has the last good backup.
            if (plans.Length > 0 && history.LacksFirstFullBackup && history != lineage[^1] && options is { Revision: 0, History: null or "" })
            {
                warning ??= $"The newer history {BackupFileName.ToDisplayString(history.Id)} was skipped, because it has no complete full backup. "
                    + $"Its writes, up to revision {history.NewestChangeFile.Revision} of "
                    + $"{BackupFileName.ToDisplayString(history.NewestChangeFile.CapturedAt)}, are not restored.";
                continue;
            }
            if (plans.Length > 0 && history != lineage[0] && options.Revision > _historyGraph.LastRevisionBeforeFork(history))
            {
                throw CreateRestoreError(
                    $"Revision {options.Revision} exists only in the abandoned history {BackupFileName.ToDisplayString(history.Id)}, "
                    + $"and the newer backup history {BackupFileName.ToDisplayString(lineage[0].Id)} may reuse that number for a different write. "
                    + "To restore the revision, specify the abandoned history (--history, or Restore:History).");
            }
            if (plans.FirstOrDefault(static plan => plan.CandidateFullBackups.Any()) is { } plan)
                return RequireUnforkedHistory(CheckForMissingFiles(plan, options));
            if (plans is [var brokenPlan, ..])
                throw CreateRestoreError($"{DescribeMissingFile(brokenPlan)} {brokenPlan.DescribeNewestStateWithout([])}");
        }
        string requestedPointText = options.Time is { } time
            ? $"state of {BackupFileName.ToDisplayString(time)} or before"
            : $"revision {options.Revision}";
        IEnumerable<string> rangeDescriptions = lineage.Reverse().SelectMany(RestorableRanges).TakeLast(10).Select(static range =>
            $"{range.First.Revision} to {range.Last.Revision} (until {BackupFileName.ToDisplayString(range.Last.CapturedAt)})");
        throw CreateRestoreError(
            $"{reader} has no {requestedPointText}. The revisions that can be restored are: "
                + $"{string.Join(", ", rangeDescriptions.DefaultIfEmpty("none"))}.");
    }

    /// <summary>Rebuilds the plan of a restore that an earlier leader began.</summary>
    /// <exception cref="RaftKvException">The target lacks files that the plan needs.</exception>
    public RestorePlan RebuildInterruptedPlan(BackupFileName lastChangeFile, long revision, long highestKnownRevision) =>
        _historyGraph.GetHistory(lastChangeFile.HistoryId) is var history && history.Contains(lastChangeFile)
            && new RestorePlan(history, lastChangeFile, revision, highestKnownRevision) is var plan
            && plan.CandidateFullBackups.Any()
            ? plan with
            {
                ReplacedHistories = [.. _historyGraph.SelfAndReplacedHistories(history).Skip(1)],
                ReplacingHistories = _historyGraph.HistoriesThatReplace(history),
            }
            : throw CreateRestoreError(
                $"The restore of {lastChangeFile} cannot be resumed, because {reader} lacks that file or an earlier file of its backup chain. "
                + $"To resume the restore, {BootstrapRestoreRunner.ResumeAdvice}. To restore other backups, {RestoreGate.StartOverAdvice}.");

    // Returns the best candidate first. Several files may end at one revision, because leases and records change without a new revision. The last of
    // those files wins.
    private static IEnumerable<BackupFileName> FindCandidateFiles(BackupHistory history, RestoreOptions options, DateTimeOffset now)
    {
        if (options.Time is { } time)
            return PointInTimeFileFinder.FindFileAtTime(history.MainBranchChangeFiles(), time, now) is { } savedFile ? [savedFile] : [];
        if (options.Revision == 0)
            return [history.NewestChangeFile];
        BackupFileName[] mainBranchFiles =
            [.. history.MainBranchChangeFiles().Where(ContainsRevision).Reverse().OrderBy(file => file.Revision != options.Revision)];
        return mainBranchFiles.Union(history.ChangeFiles.Where(ContainsRevision));

        bool ContainsRevision(BackupFileName file) => file.FromRevision <= options.Revision && options.Revision <= file.Revision;
    }

    private string DescribeMissingFile(RestorePlan plan) => plan.History.SelfAndAncestors(plan.LastChangeFile).Last() is var oldestFile
        && oldestFile.ParentId == 0
        ? $"{reader} lacks the full backup *-{oldestFile.Id:x12}.full, which {oldestFile} follows; it may never have been completed."
        : $"{reader} lacks {MissingFileDetector.DescribeParentOf(oldestFile)}.";

    // A requested revision is restored with a warning, because its keys are exact and the other refusals recommend it.
    private RestorePlan CheckForMissingFiles(RestorePlan plan, RestoreOptions options)
    {
        if (MissingFileDetector.Describe(_historyGraph, plan, options) is not { } missingFile)
            return plan;
        if (options.Revision != 0)
            return plan with { MissingFileWarning = $"{reader} lacks {missingFile}. Its changes to leases and records are not restored." };
        throw CreateRestoreError(
            $"{reader} lacks {missingFile}, so the requested state may be missing. The last state before it is revision {plan.Revision} of "
            + $"{BackupFileName.ToDisplayString(plan.LastChangeFile.CapturedAt)}. To restore that state, specify its revision and the history "
            + $"{BackupFileName.ToDisplayString(plan.History.Id)} (--revision and --history, or Restore:Revision and Restore:History).");
    }

    private BackupHistory SelectHistory(string? historyId)
    {
        if (Histories.Count == 0)
        {
            throw CreateRestoreError(
                $"{reader} holds no backup. Specify the folder or target that has the backups, or remove the restore setting to start empty.");
        }
        BackupHistory[] matches = string.IsNullOrEmpty(historyId)
            ? [.. Histories.Where(history => !_historyGraph.IsReplaced(history))]
            : [.. Histories.Where(history => BackupFileName.ToDisplayString(history.Id) == historyId)];
        if (matches is [var match])
            return match;
        IEnumerable<string> descriptions = Histories.Select(static history =>
            $"{BackupFileName.ToDisplayString(history.Id)} (revision {history.NewestChangeFile.Revision} of "
                + $"{BackupFileName.ToDisplayString(history.NewestChangeFile.CapturedAt)}"
            + (history.FullBackups.Count == 0 ? ", without a full backup)" : ")"));
        throw CreateRestoreError(
            $"{reader} holds the backups of "
            + $"{(string.IsNullOrEmpty(historyId) ? "several clusters" : $"no cluster {SecretRedactor.Redact(historyId)}")}. Name one of these as "
            + $"the history to restore (--history, or Restore:History): {string.Join(", ", descriptions)}.");
    }

    // A cluster whose data directories were replaced with a copy starts a new history. Earlier builds instead wrote a side branch with lower
    // revisions and later timestamps. Detect that branch, because it makes the restore ambiguous.
    private RestorePlan RequireUnforkedHistory(RestorePlan plan)
    {
        BackupHistory history = plan.History;
        BackupFileName[] mainBranchFiles = [.. history.SelfAndAncestors(history.NewestChangeFile)];
        IEnumerable<(BackupFileName Own, BackupFileName Rival)> overlaps =
            from sideFile in history.ChangeFiles.Where(
                file => file.CapturedAt > history.NewestChangeFile.CapturedAt && file.FromRevision < plan.Revision).Except(mainBranchFiles)
            from mainFile in mainBranchFiles
            where Math.Max(mainFile.FromRevision, sideFile.FromRevision) < Math.Min(mainFile.Revision, sideFile.Revision)
            select (mainFile, sideFile);
        foreach ((BackupFileName mainFile, BackupFileName sideFile) in overlaps.Take(ComparedFilesMax))
        {
            if (ChangeFileParser.HaveDifferentWrites(
                reader.ReadFile(mainFile), reader.ReadFile(sideFile), Math.Max(mainFile.FromRevision, sideFile.FromRevision),
                Math.Min(mainFile.Revision, sideFile.Revision)))
            {
                throw CreateRestoreError(
                    $"{mainFile} and {sideFile} in {reader} hold different writes for the same revisions, because a data directory was put back "
                    + "from a copy or cloned. Move the unwanted file, and the change files that follow it, out of the backup target.");
            }
        }
        return plan;
    }
}

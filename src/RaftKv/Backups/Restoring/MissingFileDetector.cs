namespace RaftKv.Backups;

/// <summary>
/// Finds signs that a plan has chosen an older state only because files are missing, either from the target or from its listing. The names of the
/// remaining files are the only evidence, so the loss of just the newest change files cannot be detected.
/// </summary>
internal static class MissingFileDetector
{
    /// <summary>Describes the missing file that may hold the requested state, or returns null.</summary>
    /// <param name="graph">The listed histories.</param>
    /// <param name="plan">The best plan among the listed files.</param>
    /// <param name="options">The requested state.</param>
    public static string? Describe(BackupHistoryGraph graph, RestorePlan plan, RestoreOptions options)
    {
        BackupFileName chosenFile = plan.LastChangeFile;
        // At one revision, a later file can differ only in leases and records.
        if (options.Revision != 0)
            return DescribeGapBefore(plan.History, NextFileOf(plan) is { } next && next.FromRevision == plan.Revision ? next : null);
        // Naming the history overrules what other histories suggest.
        bool isHistoryNamed = options.History == BackupFileName.ToDisplayString(plan.History.Id);
        IEnumerable<BackupFileName> laterFullBackups = plan.History.FullBackupsAfterLastChangeFile.Concat(
            graph.FullBackupsWithoutHistory.Where(file => !isHistoryNamed && file.CapturedAt > chosenFile.CapturedAt));
        if (laterFullBackups.FirstOrDefault(file => !(file.CapturedAt > options.Time)) is { } fullBackup)
            return $"the file *-{fullBackup.Id:x12}-*.changes, which follows {fullBackup}";
        // A missing file was saved after the chosen one and before the next, which may be the first of a later history.
        if (!(options.Time > chosenFile.CapturedAt))
            return null;
        return NextFileOf(plan) is { } nextFile ? DescribeGapBefore(plan.History, nextFile)
            : !isHistoryNamed && plan.ReplacingHistories is [.., var successor] ? DescribeGapBefore(successor, successor.ChangeFiles[0])
            : null;
    }

    /// <summary>Describes the parent of a change file, by the part of its name that is known.</summary>
    public static string DescribeParentOf(BackupFileName file) =>
        $"the file *-{file.FromRevision}-{file.ParentId:x12}-*.changes, which {file} follows";

    private static BackupFileName? NextFileOf(RestorePlan plan) =>
        plan.History.MainBranchChangeFiles().SkipWhile(file => file != plan.LastChangeFile).ElementAtOrDefault(1);

    private static string? DescribeGapBefore(BackupHistory history, BackupFileName? file) =>
        file is not null && history.LacksParentOf(file) ? DescribeParentOf(file) : null;
}

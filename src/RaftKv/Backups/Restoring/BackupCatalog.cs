namespace RaftKv.Backups;

/// <summary>All backups of one place, and the choice of a state among them. Nothing older than what was asked for is ever chosen silently.</summary>
internal sealed class BackupCatalog
{
    private readonly string _place;

    public BackupCatalog(BackupPlace place)
    {
        _place = place.ToString();
        Histories =
        [
            .. BackupHistory.Parse(place.List()).GroupBy(static file => file.History).Select(static files => new BackupHistory(files.Key, files))
                .Where(static history => history.Changes.Count > 0).OrderBy(static history => history.Changes[^1].Time),
        ];
    }

    /// <summary>The one that was written to last is the last.</summary>
    public IReadOnlyList<BackupHistory> Histories { get; }

    public static RaftKvException Refusal(string message, Exception? cause = null) =>
        new(message, WriteOutcome.NotApplied, null, cause) { Error = RaftKvError.Storage };

    /// <summary>The revisions that can be restored without a gap, oldest first.</summary>
    public static List<(BackupName First, BackupName Last)> Ranges(BackupHistory history) =>
    [
        .. history.Restorable().GroupBy(static reached => reached.Full).Select(static chain => (chain.Key, chain.Last().Changes))
            .OrderBy(static range => range.Changes, BackupName.Order),
    ];

    /// <summary>Names the newest state that needs none of some files.</summary>
    public static string LastWithout(BackupHistory history, IReadOnlyCollection<BackupName> bad, long revisionMax) =>
        new BackupHistory(history.Id, history.Fulls.Concat(history.Changes).Except(bad)).Restorable()
            .LastOrDefault(reached => reached.Changes.Revision <= revisionMax).Changes is { } last
            ? $"The last state that can be restored is revision {last.Revision} of {BackupName.Describe(last.Time)}."
            : "No state before it can be restored.";

    /// <exception cref="RaftKvException">There is no such state, or it is in doubt whose is meant.</exception>
    public RestorePlan Choose(RestoreOptions options)
    {
        List<BackupHistory> line = Line(options.History);
        long newest = Histories.Where(history => history.Id >> 32 == line[0].Id >> 32).Max(static history => history.Changes[^1].Revision);
        foreach (BackupHistory history in line)
        {
            RestorePlan[] plans = [.. Candidates(history, options).Select(last =>
                new RestorePlan(history, last, options.Revision == 0 ? last.Revision : options.Revision, newest))];
            if (plans.FirstOrDefault(static plan => plan.Fulls.Any()) is { } plan)
                return plan;
            if (plans is [var broken, ..])
                throw Refusal($"{Missing(broken)} {LastWithout(history, [], broken.Revision)}");
        }
        string asked = options.Time is { } time ? $"state of {BackupName.Describe(time)} or before" : $"revision {options.Revision}";
        IEnumerable<string> ranges = line.AsEnumerable().Reverse().SelectMany(Ranges).TakeLast(10).Select(static range =>
            $"{range.First.Revision} to {range.Last.Revision} (until {BackupName.Describe(range.Last.Time)})");
        throw Refusal($"{_place} has no {asked}. The revisions that can be restored are: {string.Join(", ", ranges.DefaultIfEmpty("none"))}.");
    }

    /// <summary>The plan that another member began.</summary>
    /// <exception cref="RaftKvException">Its files are not here.</exception>
    public RestorePlan Resume(BackupName last, long revision, long newest) =>
        Histories.FirstOrDefault(history => history.Id == last.History && history.Has(last)) is { } found
        && new RestorePlan(found, last, revision, newest) is var plan && plan.Fulls.Any()
            ? plan
            : throw Refusal($"The cluster has begun to restore {last}, but {_place} lacks that file or one before it.");

    private static IEnumerable<BackupName> Candidates(BackupHistory history, RestoreOptions options)
    {
        if (options.Revision != 0)
            return history.Changes.Where(file => file.From <= options.Revision && options.Revision <= file.Revision);
        return history.Changes.Where(file => options.Time is not { } time || file.Time <= time).TakeLast(1);
    }

    private string Missing(RestorePlan plan) => plan.History.Ancestry(plan.Last).Last() is var first && first.Parent == 0
        ? $"{_place} lacks the full backup *-{first.Id:x12}.full, which {first} follows; it may never have been completed."
        : $"{_place} lacks the file *-{first.From}-{first.Parent:x12}-*.changes, which {first} follows.";

    // The cluster that is meant, then those that it was restored from.
    private List<BackupHistory> Line(string? named)
    {
        if (Histories.Count == 0)
            throw Refusal($"{_place} holds no backup. Name the place that has them; to begin without one, leave the restore out.");
        BackupHistory[] meant = string.IsNullOrEmpty(named)
            ? [.. Histories.Where(history => !Histories.Any(other => Follows(other, history)))]
            : [.. Histories.Where(history => BackupName.Describe(history.Id) == named)];
        if (meant is [var one])
            return [one, .. Histories.Where(history => Follows(one, history)).Reverse()];
        IEnumerable<string> all = Histories.Select(static history =>
            $"{BackupName.Describe(history.Id)} (revision {history.Changes[^1].Revision} of {BackupName.Describe(history.Changes[^1].Time)})");
        throw Refusal($"{_place} holds the backups of {(meant.Length == 0 ? $"no cluster {named}" : "several clusters")}. "
            + $"Name one of these as the history to restore: {string.Join(", ", all)}.");
    }

    // Two that were written at the same time are two clusters, even if one was restored from the other.
    private static bool Follows(BackupHistory later, BackupHistory earlier) =>
        later.Id >> 32 == earlier.Id >> 32 && later.Changes[0].Time > earlier.Changes[^1].Time;
}

using RaftKv.Backups;

namespace RaftKv;

/// <summary>What a place with backups holds, found by reading all of it.</summary>
public sealed class BackupReport
{
    private BackupReport(IReadOnlyList<BackupRange> ranges, IReadOnlyList<string> defects) => (Ranges, Defects) = (ranges, defects);

    /// <summary>What can be restored from the files that are sound, oldest first.</summary>
    public IReadOnlyList<BackupRange> Ranges { get; }

    /// <summary>A sentence for each file that is cut, damaged, or missing between others.</summary>
    public IReadOnlyList<string> Defects { get; }

    /// <summary>Reads every file and checks its sums. It waits for the target.</summary>
    /// <param name="options">Only the place counts.</param>
    /// <param name="progress">Hears how many files of how many are done; null for nobody.</param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <exception cref="ArgumentException">The options name no place.</exception>
    public static BackupReport Examine(RestoreOptions options, Action<long, long>? progress = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        BackupPlace place = new(BackupPlace.TargetOf(options.Folder, options.Target), cancellationToken);
        IReadOnlyList<BackupHistory> histories = new BackupCatalog(place).Histories;
        (long done, long total) = (0, histories.Sum(static history => history.Fulls.Count + history.Changes.Count));
        (List<BackupRange> ranges, List<string> defects) = ([], []);
        foreach (BackupHistory history in histories)
        {
            List<BackupName> sound = [];
            foreach (BackupName file in history.Fulls.Concat(history.Changes))
            {
                if (Defect(place, file) is { } defect)
                    defects.Add($"{file}: {defect.TrimEnd('.')}.");
                else
                    sound.Add(file);
                progress?.Invoke(++done, total);
            }
            defects.AddRange(history.Orphans().Select(static file => $"{file}: the file before it is missing."));
            ranges.AddRange(BackupCatalog.Ranges(new BackupHistory(history.Id, sound)).Select(static range => new BackupRange
            {
                History = BackupName.Describe(range.Last.History),
                FirstRevision = range.First.Revision,
                FirstTime = range.First.Time,
                LastRevision = range.Last.Revision,
                LastTime = range.Last.Time,
            }));
        }
        return new BackupReport(ranges, defects);
    }

    private static string? Defect(BackupPlace place, BackupName file)
    {
        try
        {
            return place.Read(file).Sum(static piece => (long)piece.Length) > 0 ? null : "it is empty";
        }
        catch (Exception e) when (StateBuilder.IsOfFile(e))
        {
            return e.Message;
        }
    }
}

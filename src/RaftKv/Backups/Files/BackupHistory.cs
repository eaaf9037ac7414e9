namespace RaftKv.Backups;

/// <summary>
/// The files of one cluster. Each file of changes names the one before it, so they make trees: what a deposed leader or a copy of a member still
/// wrote is a branch, and no restore mixes branches.
/// </summary>
internal sealed class BackupHistory
{
    private readonly Dictionary<long, BackupName> _changes = [];
    private readonly Dictionary<long, BackupName> _fulls = [];

    public BackupHistory(ulong id, IEnumerable<BackupName> files)
    {
        Id = id;
        foreach (BackupName file in files.Where(file => file.History == id))
            (file.IsFull ? _fulls : _changes)[file.Id] = file;
        Changes = [.. _changes.Values.Order(BackupName.Order)];
        Fulls = [.. _fulls.Values.Order(BackupName.Order)];
    }

    public ulong Id { get; }

    /// <summary>Oldest first.</summary>
    public IReadOnlyList<BackupName> Changes { get; }

    /// <summary>Oldest first.</summary>
    public IReadOnlyList<BackupName> Fulls { get; }

    public static IEnumerable<BackupName> Parse(IEnumerable<string> names) => names.Select(BackupName.Parse).OfType<BackupName>();

    public bool Has(BackupName changes) => _changes.ContainsKey(changes.Id);

    /// <summary>A file of changes and those before it, newest first, as far as they are there.</summary>
    public IEnumerable<BackupName> Ancestry(BackupName last)
    {
        for (BackupName? file = last; file is not null; file = ParentOf(file))
            yield return file;
    }

    /// <summary>The full backups from which a file of changes can be reached, newest first.</summary>
    public IEnumerable<BackupName> FullsBefore(BackupName last) => Ancestry(last).Select(FullOf).OfType<BackupName>();

    /// <summary>The changes that lead from a full backup to a file, oldest first.</summary>
    public IReadOnlyList<BackupName> Between(BackupName full, BackupName last) =>
        [.. Ancestry(last).TakeWhile(file => file.Id != full.Id).Append(_changes[full.Id]).Reverse()];

    /// <summary>Every file of changes that can be restored, oldest first, with the oldest full backup that leads to it.</summary>
    public IEnumerable<(BackupName Changes, BackupName Full)> Restorable()
    {
        Dictionary<long, BackupName> reached = [];
        foreach (BackupName file in Changes)
        {
            if (((ParentOf(file) is { } parent ? reached.GetValueOrDefault(parent.Id) : null) ?? FullOf(file)) is { } full)
                yield return (file, reached[file.Id] = full);
        }
    }

    /// <summary>Changes that follow a file which is gone, although older ones are there.</summary>
    public IEnumerable<BackupName> Orphans() =>
        Changes.Where(file => file.Parent != 0 && ParentOf(file) is null && FullOf(file) is null && Changes[0].Revision <= file.From);

    /// <summary>What is not needed beside the full backup given and the newest before it. Newest first, so that no deletion leaves a gap.</summary>
    public IEnumerable<BackupName> Outdated(BackupName newest, int keep)
    {
        BackupName[] kept =
            [.. Fulls.Where(full => _changes.ContainsKey(full.Id) && BackupName.Order.Compare(full, newest) <= 0).TakeLast(keep)];
        if (kept is not [var oldest, ..] || kept[^1] != newest)
            return [];
        BackupName first = kept.Select(full => _changes[full.Id]).Min(BackupName.Order)!;
        return Changes.Where(file => BackupName.Order.Compare(file, first) < 0)
            .Concat(Fulls.Where(full => BackupName.Order.Compare(full, oldest) < 0)).OrderDescending(BackupName.Order);
    }

    private BackupName? FullOf(BackupName changes) => _fulls.GetValueOrDefault(changes.Id);

    // A parent is older, so no names make a circle.
    private BackupName? ParentOf(BackupName file) =>
        _changes.GetValueOrDefault(file.Parent) is { } parent && parent.Revision == file.From && parent.Time < file.Time ? parent : null;
}

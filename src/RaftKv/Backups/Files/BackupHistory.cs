namespace RaftKv.Backups;

/// <summary>
/// The backup files of one cluster. Each change file links to its parent, so the files form trees. Late files from a deposed leader form a side
/// branch, and a restore never mixes branches. Files are ordered by revision and by these links. Timestamps only break ties.
/// </summary>
internal sealed class BackupHistory
{
    private readonly Dictionary<long, BackupName> _changes = [];
    private readonly Dictionary<long, BackupName> _fulls = [];
    private readonly Dictionary<long, (BackupName Root, int Depth)> _treePositions = [];

    public BackupHistory(ulong id, IEnumerable<BackupName> files)
    {
        Id = id;
        foreach (BackupName file in files.Where(file => file.History == id))
            (file.IsFull ? _fulls : _changes)[file.Id] = file;
        ComputeTreePositions();
        Changes = [.. _changes.Values.OrderBy(SortKey)];
        Fulls = [.. _fulls.Values.OrderBy(full => _changes.TryGetValue(full.Id, out BackupName? changes) ? SortKey(changes) : SortKey(full))];
    }

    public ulong Id { get; }

    /// <summary>The change files, oldest first.</summary>
    public IReadOnlyList<BackupName> Changes { get; }

    /// <summary>The full backups, oldest first.</summary>
    public IReadOnlyList<BackupName> Fulls { get; }

    /// <summary>The newest change file.</summary>
    public BackupName Head => Changes[^1];

    /// <summary>Whether the history has its first change file but no full backup, as when the first one was interrupted.</summary>
    public bool IsUnfinished => Fulls.Count == 0 && Changes is [{ Parent: 0 }, ..];

    public bool Contains(BackupName changes) => _changes.ContainsKey(changes.Id);

    /// <summary>Returns a copy of the history with the file added.</summary>
    public BackupHistory With(BackupName file) => new(Id, Fulls.Concat(Changes).Append(file));

    /// <summary>Returns a copy of the history without the given files.</summary>
    public BackupHistory Without(IEnumerable<BackupName> files) => new(Id, Fulls.Concat(Changes).Except(files));

    /// <summary>Returns a change file and its ancestors, newest first. Stops at the first missing file.</summary>
    public IEnumerable<BackupName> Ancestry(BackupName last)
    {
        for (BackupName? file = last; file is not null; file = ParentOf(file))
            yield return file;
    }

    /// <summary>Returns the change files that are not on a side branch, oldest first.</summary>
    public BackupName[] MainChain()
    {
        HashSet<BackupName> main = [.. Changes.Reverse().DistinctBy(file => _treePositions[file.Id].Root).SelectMany(Ancestry)];
        return [.. Changes.Where(main.Contains)];
    }

    /// <summary>Returns the full backups from which a change file can be restored, newest first.</summary>
    public IEnumerable<BackupName> FullsBefore(BackupName last) => Ancestry(last).Select(FullOf).OfType<BackupName>();

    /// <summary>Returns the change files from a full backup up to <paramref name="last"/>, oldest first.</summary>
    public IReadOnlyList<BackupName> Between(BackupName full, BackupName last) =>
        [.. Ancestry(last).TakeWhile(file => file.Id != full.Id).Append(_changes[full.Id]).Reverse()];

    /// <summary>Returns each restorable change file, oldest first, with the oldest full backup that it can be restored from.</summary>
    public IEnumerable<(BackupName Changes, BackupName Full)> Restorable()
    {
        Dictionary<long, BackupName> baseBackups = [];
        foreach (BackupName file in Changes)
        {
            if (((ParentOf(file) is { } parent ? baseBackups.GetValueOrDefault(parent.Id) : null) ?? FullOf(file)) is { } full)
                yield return (file, baseBackups[file.Id] = full);
        }
    }

    /// <summary>Returns the change files whose parent is missing although older files exist.</summary>
    public IEnumerable<BackupName> Orphans() =>
        Changes.Skip(1).Where(file => file.Parent != 0 && ParentOf(file) is null && FullOf(file) is null && Changes[0].Revision <= file.From);

    private void ComputeTreePositions()
    {
        ILookup<BackupName?, BackupName> children = _changes.Values.ToLookup(ParentOf);
        Stack<(BackupName File, BackupName Root, int Depth)> pending = new(children[null].Select(static root => (root, root, 0)));
        while (pending.TryPop(out (BackupName File, BackupName Root, int Depth) next))
        {
            _treePositions[next.File.Id] = (next.Root, next.Depth);
            foreach (BackupName child in children[next.File])
                pending.Push((child, next.Root, next.Depth + 1));
        }
        // Files that no root reaches are part of a cycle, which only forged names can form. Ignore them.
        foreach (long id in _changes.Keys.Except(_treePositions.Keys).ToArray())
            _changes.Remove(id);
    }

    private (long, long, DateTimeOffset, int, DateTimeOffset, long) SortKey(BackupName file)
    {
        (BackupName root, int depth) = file.IsFull ? (file, 0) : _treePositions[file.Id];
        return (file.Revision, root.From, root.Time, depth, file.Time, file.Id);
    }

    private BackupName? FullOf(BackupName changes) => _fulls.GetValueOrDefault(changes.Id);

    private BackupName? ParentOf(BackupName file) =>
        _changes.GetValueOrDefault(file.Parent) is { } parent && parent.Revision == file.From ? parent : null;
}

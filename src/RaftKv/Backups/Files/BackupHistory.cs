namespace RaftKv.Backups;

/// <summary>
/// The backup files of one cluster. Each change file links to its parent, so the files form trees. Late files from a deposed leader form a side
/// branch, and a restore never mixes branches. Files are ordered by revision and by these links. Timestamps only break ties.
/// </summary>
internal sealed class BackupHistory
{
    private readonly Dictionary<long, BackupFileName> _changeFilesById = [];
    private readonly Dictionary<long, BackupFileName> _fullBackupsById = [];
    private readonly Dictionary<long, (BackupFileName Root, int Depth)> _treePositions = [];

    public BackupHistory(ulong id, IEnumerable<BackupFileName> files)
    {
        Id = id;
        foreach (BackupFileName file in files.Where(file => file.HistoryId == id))
            (file.IsFullBackup ? _fullBackupsById : _changeFilesById)[file.Id] = file;
        ComputeTreePositions();
        ChangeFiles = [.. _changeFilesById.Values.OrderBy(SortKey)];
        FullBackups = [.. _fullBackupsById.Values.OrderBy(
            fullBackup => _changeFilesById.TryGetValue(fullBackup.Id, out BackupFileName? changeFile) ? SortKey(changeFile) : SortKey(fullBackup))];
    }

    public ulong Id { get; }

    /// <summary>The change files, oldest first.</summary>
    public IReadOnlyList<BackupFileName> ChangeFiles { get; }

    /// <summary>The full backups, oldest first.</summary>
    public IReadOnlyList<BackupFileName> FullBackups { get; }

    /// <summary>The newest change file.</summary>
    public BackupFileName NewestChangeFile => ChangeFiles[^1];

    /// <summary>Whether the history has its first change file but no full backup, as when the first one was interrupted.</summary>
    public bool LacksFirstFullBackup => FullBackups.Count == 0 && ChangeFiles is [{ ParentId: 0 }, ..];

    /// <summary>The full backups that are newer than all change files. A full backup starts after its change file, so that file is missing.</summary>
    public IEnumerable<BackupFileName> FullBackupsAfterLastChangeFile =>
        FullBackups.Where(fullBackup => fullBackup.Revision > NewestChangeFile.Revision);

    /// <summary>Whether a change file follows a file that is missing or was pruned.</summary>
    public bool LacksParentOf(BackupFileName changeFile) => changeFile.ParentId != 0 && ParentOf(changeFile) is null;

    public bool Contains(BackupFileName changeFile) => _changeFilesById.ContainsKey(changeFile.Id);

    /// <summary>Returns a copy of the history with the file added.</summary>
    public BackupHistory With(BackupFileName file) => new(Id, FullBackups.Concat(ChangeFiles).Append(file));

    /// <summary>Returns a copy of the history without the given files.</summary>
    public BackupHistory Without(IEnumerable<BackupFileName> files) => new(Id, FullBackups.Concat(ChangeFiles).Except(files));

    /// <summary>Returns a change file and its ancestors, newest first. Stops at the first missing file.</summary>
    public IEnumerable<BackupFileName> SelfAndAncestors(BackupFileName lastChangeFile)
    {
        for (BackupFileName? file = lastChangeFile; file is not null; file = ParentOf(file))
            yield return file;
    }

    /// <summary>Returns the change files that are not on a side branch, oldest first.</summary>
    public BackupFileName[] MainBranchChangeFiles()
    {
        HashSet<BackupFileName> mainBranchFiles =
            [.. ChangeFiles.Reverse().DistinctBy(file => _treePositions[file.Id].Root).SelectMany(SelfAndAncestors)];
        return [.. ChangeFiles.Where(mainBranchFiles.Contains)];
    }

    /// <summary>Returns the full backups from which a change file can be restored, newest first.</summary>
    public IEnumerable<BackupFileName> BaseFullBackupsFor(BackupFileName lastChangeFile) =>
        SelfAndAncestors(lastChangeFile).Select(FullBackupOf).OfType<BackupFileName>();

    /// <summary>Returns the change files from a full backup up to <paramref name="lastChangeFile"/>, oldest first.</summary>
    public IReadOnlyList<BackupFileName> ChangeFilesBetween(BackupFileName fullBackup, BackupFileName lastChangeFile) =>
        [.. SelfAndAncestors(lastChangeFile).TakeWhile(file => file.Id != fullBackup.Id).Append(_changeFilesById[fullBackup.Id]).Reverse()];

    /// <summary>Returns each restorable change file, oldest first, with the oldest full backup that it can be restored from.</summary>
    public IEnumerable<(BackupFileName Changes, BackupFileName Full)> RestorableFiles()
    {
        Dictionary<long, BackupFileName> baseBackupsByChangeFileId = [];
        foreach (BackupFileName file in ChangeFiles)
        {
            if (((ParentOf(file) is { } parent ? baseBackupsByChangeFileId.GetValueOrDefault(parent.Id) : null)
                ?? FullBackupOf(file)) is { } fullBackup)
                yield return (file, baseBackupsByChangeFileId[file.Id] = fullBackup);
        }
    }

    /// <summary>Returns the change files whose parent is missing although older files exist.</summary>
    public IEnumerable<BackupFileName> ChangeFilesMissingParent() =>
        ChangeFiles.Skip(1).Where(file => LacksParentOf(file) && FullBackupOf(file) is null && ChangeFiles[0].Revision <= file.FromRevision);

    private void ComputeTreePositions()
    {
        ILookup<BackupFileName?, BackupFileName> children = _changeFilesById.Values.ToLookup(ParentOf);
        Stack<(BackupFileName File, BackupFileName Root, int Depth)> nodesToVisit = new(children[null].Select(static root => (root, root, 0)));
        while (nodesToVisit.TryPop(out (BackupFileName File, BackupFileName Root, int Depth) treeNode))
        {
            _treePositions[treeNode.File.Id] = (treeNode.Root, treeNode.Depth);
            foreach (BackupFileName child in children[treeNode.File])
                nodesToVisit.Push((child, treeNode.Root, treeNode.Depth + 1));
        }
        // Files that no root reaches are part of a cycle, which only forged names can form. Ignore them.
        foreach (long id in _changeFilesById.Keys.Except(_treePositions.Keys).ToArray())
            _changeFilesById.Remove(id);
    }

    private (long, long, DateTimeOffset, int, DateTimeOffset, long) SortKey(BackupFileName file)
    {
        (BackupFileName root, int depth) = file.IsFullBackup ? (file, 0) : _treePositions[file.Id];
        return (file.Revision, root.FromRevision, root.CapturedAt, depth, file.CapturedAt, file.Id);
    }

    private BackupFileName? FullBackupOf(BackupFileName changeFile) => _fullBackupsById.GetValueOrDefault(changeFile.Id);

    private BackupFileName? ParentOf(BackupFileName file) =>
        _changeFilesById.GetValueOrDefault(file.ParentId) is { } parent && parent.Revision == file.FromRevision ? parent : null;
}

using RaftKv.Raft;

namespace RaftKv.Testing.Disk;

/// <summary>One directory's entries, both in the cache and on the disk.</summary>
internal sealed class SimulatedDirectoryEntries(string path)
{
    private readonly List<DirectoryEntryChange> _unflushedChanges = [];
    private SortedDictionary<string, SimulatedInode> _durableFiles = new(StringComparer.Ordinal);

    public string Path => path;

    public SortedDictionary<string, SimulatedInode> Files { get; private set; } = new(StringComparer.Ordinal);

    public SortedDictionary<string, SimulatedDirectoryEntries> Subdirectories { get; private init; } = new(StringComparer.Ordinal);

    public bool IsLocked { get; set; }

    public string PathOf(string name) => path.Length == 0 ? name : $"{path}/{name}";

    public void Create(string name) => Apply(new DirectoryEntryChange(name, null, new SimulatedInode()));

    public void Rename(string from, string to) => Apply(new DirectoryEntryChange(to, from, null));

    public void Delete(string name) => Apply(new DirectoryEntryChange(name, null, null));

    /// <summary>Releases all locks and file handles of a process that has died.</summary>
    public void ReleaseLocksAndHandles()
    {
        IsLocked = false;
        foreach (SimulatedInode inode in DurableAndCreatedInodes().Concat(Files.Values))
            inode.OnProcessDied();
        foreach (SimulatedDirectoryEntries directory in Subdirectories.Values)
            directory.ReleaseLocksAndHandles();
    }

    public void Flush()
    {
        if (_unflushedChanges.Count == 0 && _durableFiles.Count == Files.Count)
            return;
        _durableFiles = new SortedDictionary<string, SimulatedInode>(Files, StringComparer.Ordinal);
        _unflushedChanges.Clear();
    }

    /// <summary>
    /// Returns the number of crash outcomes for each unflushed item. Name changes come first (0 is lost, 1 is kept), then the files, and then the
    /// subdirectories.
    /// </summary>
    public IEnumerable<int> CrashOutcomeCounts() =>
        _unflushedChanges.Select(_ => 2)
            .Concat(DurableAndCreatedInodes().SelectMany(inode => inode.CrashOutcomeCounts()))
            .Concat(Subdirectories.Values.SelectMany(directory => directory.CrashOutcomeCounts()));

    /// <summary>Returns the directory after a crash, given one outcome for each of <see cref="CrashOutcomeCounts"/>.</summary>
    public SimulatedDirectoryEntries CopyAfterCrash(IEnumerator<int> crashOutcomes)
    {
        SortedDictionary<string, SimulatedInode> survivingFiles = new(_durableFiles, StringComparer.Ordinal);
        foreach (DirectoryEntryChange change in _unflushedChanges)
        {
            crashOutcomes.MoveNext();
            if (crashOutcomes.Current == 1)
                change.ApplyTo(survivingFiles);
        }

        Dictionary<SimulatedInode, SimulatedInode> inodesAfterCrash = [];
        foreach (SimulatedInode inode in DurableAndCreatedInodes())
            inodesAfterCrash.Add(inode, inode.CopyAfterCrash(crashOutcomes));
        SimulatedDirectoryEntries directory = new(path);
        foreach ((string name, SimulatedInode inode) in survivingFiles)
            directory.Files.Add(name, inodesAfterCrash[inode]);
        foreach ((string name, SimulatedDirectoryEntries subdirectory) in Subdirectories)
            directory.Subdirectories.Add(name, subdirectory.CopyAfterCrash(crashOutcomes));
        directory.Flush();
        return directory;
    }

    /// <summary>Draws a random outcome for each of <see cref="CrashOutcomeCounts"/>.</summary>
    public List<int> PickCrashOutcomes(CrashWriteLossMode lossMode, SplittableRandom random)
    {
        int cutoffIndex = lossMode switch
        {
            CrashWriteLossMode.LoseAll => 0,
            CrashWriteLossMode.KeepPrefix => random.Next(_unflushedChanges.Count + 1),
            _ => _unflushedChanges.Count,
        };
        List<int> crashOutcomes = [];
        for (int i = 0; i < _unflushedChanges.Count; i++)
            crashOutcomes.Add(i < cutoffIndex && (lossMode != CrashWriteLossMode.KeepRandomSectors || random.Chance(0.5)) ? 1 : 0);
        foreach (SimulatedInode inode in DurableAndCreatedInodes())
            crashOutcomes.AddRange(inode.PickCrashOutcomes(lossMode, random));
        foreach (SimulatedDirectoryEntries directory in Subdirectories.Values)
            crashOutcomes.AddRange(directory.PickCrashOutcomes(lossMode, random));
        return crashOutcomes;
    }

    private IEnumerable<SimulatedInode> DurableAndCreatedInodes() =>
        _durableFiles.Values.Concat(_unflushedChanges.Select(change => change.CreatedInode).OfType<SimulatedInode>()).Distinct();

    private void Apply(DirectoryEntryChange change)
    {
        change.ApplyTo(Files);
        _unflushedChanges.Add(change);
    }

    /// <summary>A pending name change. A creation has an inode, a rename has an old name, and a deletion has neither.</summary>
    private sealed record DirectoryEntryChange(string Name, string? OldName, SimulatedInode? CreatedInode)
    {
        public void ApplyTo(SortedDictionary<string, SimulatedInode> files)
        {
            if (CreatedInode is not null)
                files[Name] = CreatedInode;
            else if (OldName is null)
                files.Remove(Name);
            else if (files.Remove(OldName, out SimulatedInode? renamedInode))
                files[Name] = renamedInode;
        }
    }
}

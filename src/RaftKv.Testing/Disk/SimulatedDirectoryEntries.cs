using RaftKv.Raft;

namespace RaftKv.Testing.Disk;

/// <summary>One directory's entries, both in the cache and on the disk.</summary>
internal sealed class SimulatedDirectoryEntries(string path)
{
    private readonly List<EntryChange> _pending = [];
    private SortedDictionary<string, SimulatedInode> _durable = new(StringComparer.Ordinal);

    public string Path => path;

    public SortedDictionary<string, SimulatedInode> Files { get; private set; } = new(StringComparer.Ordinal);

    public SortedDictionary<string, SimulatedDirectoryEntries> Directories { get; private init; } = new(StringComparer.Ordinal);

    public bool Locked { get; set; }

    public string PathOf(string name) => path.Length == 0 ? name : $"{path}/{name}";

    public void Create(string name) => Apply(new EntryChange(name, null, new SimulatedInode()));

    public void Rename(string from, string to) => Apply(new EntryChange(to, from, null));

    public void Delete(string name) => Apply(new EntryChange(name, null, null));

    /// <summary>Releases all locks and file handles of a process that has died.</summary>
    public void ReleaseLocksAndHandles()
    {
        Locked = false;
        foreach (SimulatedInode inode in Inodes().Concat(Files.Values))
            inode.OnProcessDied();
        foreach (SimulatedDirectoryEntries directory in Directories.Values)
            directory.ReleaseLocksAndHandles();
    }

    public void Flush()
    {
        if (_pending.Count == 0 && _durable.Count == Files.Count)
            return;
        _durable = new SortedDictionary<string, SimulatedInode>(Files, StringComparer.Ordinal);
        _pending.Clear();
    }

    /// <summary>
    /// Returns the number of crash outcomes for each unflushed item. Name changes come first (0 is lost, 1 is kept), then the files, and then the
    /// subdirectories.
    /// </summary>
    public IEnumerable<int> CrashOutcomeCounts() =>
        _pending.Select(_ => 2)
            .Concat(Inodes().SelectMany(inode => inode.CrashOutcomeCounts()))
            .Concat(Directories.Values.SelectMany(directory => directory.CrashOutcomeCounts()));

    /// <summary>Returns the directory after a crash, given one outcome for each of <see cref="CrashOutcomeCounts"/>.</summary>
    public SimulatedDirectoryEntries CopyAfterCrash(IEnumerator<int> choices)
    {
        SortedDictionary<string, SimulatedInode> names = new(_durable, StringComparer.Ordinal);
        foreach (EntryChange change in _pending)
        {
            choices.MoveNext();
            if (choices.Current == 1)
                change.ApplyTo(names);
        }

        Dictionary<SimulatedInode, SimulatedInode> crashedInodes = [];
        foreach (SimulatedInode inode in Inodes())
            crashedInodes.Add(inode, inode.CopyAfterCrash(choices));
        SimulatedDirectoryEntries directory = new(path);
        foreach ((string name, SimulatedInode inode) in names)
            directory.Files.Add(name, crashedInodes[inode]);
        foreach ((string name, SimulatedDirectoryEntries sub) in Directories)
            directory.Directories.Add(name, sub.CopyAfterCrash(choices));
        directory.Flush();
        return directory;
    }

    /// <summary>Draws a random outcome for each of <see cref="CrashOutcomeCounts"/>.</summary>
    public List<int> PickCrashOutcomes(CrashWriteLossMode style, SplittableRandom random)
    {
        int cutoff = style switch
        {
            CrashWriteLossMode.LoseAll => 0,
            CrashWriteLossMode.KeepPrefix => random.Next(_pending.Count + 1),
            _ => _pending.Count,
        };
        List<int> choices = [];
        for (int i = 0; i < _pending.Count; i++)
            choices.Add(i < cutoff && (style != CrashWriteLossMode.KeepRandomSectors || random.Chance(0.5)) ? 1 : 0);
        foreach (SimulatedInode inode in Inodes())
            choices.AddRange(inode.PickCrashOutcomes(style, random));
        foreach (SimulatedDirectoryEntries directory in Directories.Values)
            choices.AddRange(directory.PickCrashOutcomes(style, random));
        return choices;
    }

    private IEnumerable<SimulatedInode> Inodes() =>
        _durable.Values.Concat(_pending.Select(change => change.CreatedInode).OfType<SimulatedInode>()).Distinct();

    private void Apply(EntryChange change)
    {
        change.ApplyTo(Files);
        _pending.Add(change);
    }

    /// <summary>A pending name change. A creation has an inode, a rename has an old name, and a deletion has neither.</summary>
    private sealed record EntryChange(string Name, string? OldName, SimulatedInode? CreatedInode)
    {
        public void ApplyTo(SortedDictionary<string, SimulatedInode> files)
        {
            if (CreatedInode is not null)
                files[Name] = CreatedInode;
            else if (OldName is null)
                files.Remove(Name);
            else if (files.Remove(OldName, out SimulatedInode? moved))
                files[Name] = moved;
        }
    }
}

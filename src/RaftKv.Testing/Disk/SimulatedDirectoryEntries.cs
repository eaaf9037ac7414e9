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

    public string Join(string name) => path.Length == 0 ? name : $"{path}/{name}";

    public void Create(string name) => Apply(new EntryChange(name, null, new SimulatedInode()));

    public void Rename(string from, string to) => Apply(new EntryChange(to, from, null));

    public void Delete(string name) => Apply(new EntryChange(name, null, null));

    /// <summary>Releases all locks and file handles of a process that has died.</summary>
    public void Release()
    {
        Locked = false;
        foreach (SimulatedInode inode in Inodes().Concat(Files.Values))
            inode.Reopen();
        foreach (SimulatedDirectoryEntries directory in Directories.Values)
            directory.Release();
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
    public IEnumerable<int> CrashChoices() =>
        _pending.Select(_ => 2)
            .Concat(Inodes().SelectMany(inode => inode.CrashChoices()))
            .Concat(Directories.Values.SelectMany(directory => directory.CrashChoices()));

    /// <summary>Returns the directory after a crash, given one outcome for each of <see cref="CrashChoices"/>.</summary>
    public SimulatedDirectoryEntries AfterCrash(IEnumerator<int> choices)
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
            crashedInodes.Add(inode, inode.AfterCrash(choices));
        SimulatedDirectoryEntries directory = new(path);
        foreach ((string name, SimulatedInode inode) in names)
            directory.Files.Add(name, crashedInodes[inode]);
        foreach ((string name, SimulatedDirectoryEntries sub) in Directories)
            directory.Directories.Add(name, sub.AfterCrash(choices));
        directory.Flush();
        return directory;
    }

    /// <summary>Draws a random outcome for each of <see cref="CrashChoices"/>.</summary>
    public List<int> DrawChoices(CrashStyle style, SplittableRandom random)
    {
        int cutoff = style switch
        {
            CrashStyle.LoseAll => 0,
            CrashStyle.Prefix => random.Next(_pending.Count + 1),
            _ => _pending.Count,
        };
        List<int> choices = [];
        for (int i = 0; i < _pending.Count; i++)
            choices.Add(i < cutoff && (style != CrashStyle.Scatter || random.Chance(0.5)) ? 1 : 0);
        foreach (SimulatedInode inode in Inodes())
            choices.AddRange(inode.DrawChoices(style, random));
        foreach (SimulatedDirectoryEntries directory in Directories.Values)
            choices.AddRange(directory.DrawChoices(style, random));
        return choices;
    }

    private IEnumerable<SimulatedInode> Inodes() =>
        _durable.Values.Concat(_pending.Select(change => change.Created).OfType<SimulatedInode>()).Distinct();

    private void Apply(EntryChange change)
    {
        change.ApplyTo(Files);
        _pending.Add(change);
    }

    /// <summary>A pending name change. A creation has an inode, a rename has an old name, and a deletion has neither.</summary>
    private sealed record EntryChange(string Name, string? From, SimulatedInode? Created)
    {
        public void ApplyTo(SortedDictionary<string, SimulatedInode> files)
        {
            if (Created is not null)
                files[Name] = Created;
            else if (From is null)
                files.Remove(Name);
            else if (files.Remove(From, out SimulatedInode? moved))
                files[Name] = moved;
        }
    }
}

namespace RaftKv.Storage.Disk;

/// <summary>
/// A scratch copy of a directory's files. It reads the originals and stores only the changes, so that code which writes can run on files that must
/// stay as they are. Nothing is durable. It is not thread-safe.
/// </summary>
internal sealed class OverlayDirectory : IStorageDirectory
{
    private readonly SortedDictionary<string, OverlayFile> _files = new(StringComparer.Ordinal);
    private readonly IStorageFile? _scratchFile;

    /// <param name="original">The directory, which is only read. It must outlive the copy.</param>
    /// <param name="scratchFile">Receives the changes. If it is null, they are kept in memory.</param>
    public OverlayDirectory(IStorageDirectory original, IStorageFile? scratchFile = null)
    {
        Path = original.Path;
        _scratchFile = scratchFile;
        foreach (string name in original.List())
            _files.Add(name, new OverlayFile(name, () => original.Open(name), scratchFile));
    }

    public string Path { get; }

    public IReadOnlyList<string> List() => [.. _files.Keys];

    public bool Exists(string name) => _files.ContainsKey(name);

    public IStorageFile Create(string name) => Exists(name)
        ? throw new StorageIoException($"The file {name} already exists in {Path}.")
        : _files[name] = new OverlayFile(name, openOriginal: null, _scratchFile);

    public IStorageFile Open(string name) => Find(name);

    public void Rename(string from, string to)
    {
        OverlayFile file = Find(from);
        _files.Remove(from);
        Delete(to);
        file.Name = to;
        _files.Add(to, file);
    }

    public void Delete(string name)
    {
        _files.GetValueOrDefault(name)?.Dispose();
        _files.Remove(name);
    }

    public IStorageDirectory OpenDirectory(string name) => throw new NotSupportedException("A scratch copy has no subdirectories.");

    public void Flush()
    {
    }

    public IDisposable Lock() => throw new NotSupportedException("Lock the original directory instead of its scratch copy.");

    /// <summary>Closes the originals. The copy keeps its changes, and can be used again.</summary>
    public void Dispose()
    {
        foreach (OverlayFile file in _files.Values)
            file.Dispose();
    }

    private OverlayFile Find(string name) => _files.GetValueOrDefault(name) ?? throw new StorageIoException($"There is no file {name} in {Path}.");
}

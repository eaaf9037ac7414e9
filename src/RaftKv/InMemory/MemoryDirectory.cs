using RaftKv.InMemory;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv;

/// <summary>
/// An in-memory directory for tests: <c>new KeyValueStoreOptions { Storage = new MemoryDirectory() }</c>. You can reopen a store on the same
/// instance. The data is lost when the process ends.
/// </summary>
public sealed class MemoryDirectory : IStorageDirectory
{
    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, MemoryFile> _files = new(StringComparer.Ordinal);
    private readonly Dictionary<string, MemoryDirectory> _subdirectories = [];
    private DirectoryLock? _directoryLock;

    /// <inheritdoc/>
    public string Path { get; private init; } = "(memory)";

    /// <inheritdoc/>
    public IReadOnlyList<string> List()
    {
        using (Uninterruptible.Enter(_lock))
            return [.. _files.Keys];
    }

    IReadOnlyList<string> IStorageDirectory.ListDirectories()
    {
        using (Uninterruptible.Enter(_lock))
            return [.. _subdirectories.Keys.Order(StringComparer.Ordinal)];
    }

    /// <inheritdoc/>
    public bool Exists(string name)
    {
        using (Uninterruptible.Enter(_lock))
            return _files.ContainsKey(name);
    }

    /// <inheritdoc/>
    public IStorageFile Create(string name)
    {
        MemoryFile file = new(name);
        using (Uninterruptible.Enter(_lock))
            return _files.TryAdd(name, file) ? file : throw new StorageIoException($"The file {name} already exists in {Path}.");
    }

    /// <inheritdoc/>
    public IStorageFile Open(string name)
    {
        using (Uninterruptible.Enter(_lock))
            return GetFileOrThrow(name);
    }

    /// <inheritdoc/>
    public void Rename(string from, string to)
    {
        using (Uninterruptible.Enter(_lock))
        {
            MemoryFile file = GetFileOrThrow(from);
            _files.Remove(from);
            _files[file.Name = to] = file;
        }
    }

    /// <inheritdoc/>
    public void Delete(string name)
    {
        using (Uninterruptible.Enter(_lock))
            _files.Remove(GetFileOrThrow(name).Name);
    }

    /// <inheritdoc/>
    public IStorageDirectory OpenDirectory(string name)
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (!_subdirectories.TryGetValue(name, out MemoryDirectory? directory))
                _subdirectories.Add(name, directory = new MemoryDirectory { Path = $"{Path}/{name}" });
            return directory;
        }
    }

    /// <summary>Does nothing.</summary>
    public void Flush()
    {
    }

    /// <inheritdoc/>
    public IDisposable Lock()
    {
        DirectoryLock directoryLock = new(this);
        return Interlocked.CompareExchange(ref _directoryLock, directoryLock, null) is null ? directoryLock : throw new StorageLockedException(
            $"Another store is using {Path}.");
    }

    /// <summary>Does nothing. The files remain for as long as this object is referenced.</summary>
    public void Dispose()
    {
    }

    private MemoryFile GetFileOrThrow(string name) =>
        _files.GetValueOrDefault(name) ?? throw new StorageIoException($"There is no file {name} in {Path}.");

    private sealed class DirectoryLock(MemoryDirectory directory) : IDisposable
    {
        public void Dispose() => Interlocked.CompareExchange(ref directory._directoryLock, null, this);
    }
}

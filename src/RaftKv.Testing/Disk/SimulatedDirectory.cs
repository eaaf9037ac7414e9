using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Testing.Disk;

/// <summary>A handle to a directory of a <see cref="SimulatedDisk"/>. It is valid until the machine crashes.</summary>
internal sealed class SimulatedDirectory(SimulatedDisk disk, SimulatedDirectoryEntries entries) : IMountingDirectory
{
    private readonly int _bootNumber = disk.BootNumber;
    private bool _hasFlushFailed;

    public string Path => "/" + entries.Path;

    public long? MeasureFreeBytes() => Math.Max(0, disk.CapacityBytes - disk.UsedBytes);

    public IReadOnlyList<string> List()
    {
        lock (disk.Gate)
        {
            ThrowIfUnusable();
            return [.. entries.Files.Keys];
        }
    }

    public IReadOnlyList<string> ListDirectories()
    {
        lock (disk.Gate)
        {
            ThrowIfUnusable();
            return [.. entries.Subdirectories.Keys];
        }
    }

    public bool Exists(string name)
    {
        lock (disk.Gate)
        {
            ThrowIfUnusable();
            return entries.Files.ContainsKey(name);
        }
    }

    public IStorageFile Create(string name)
    {
        lock (disk.Gate)
        {
            ThrowIfBadNameOrUnusable(name);
            if (entries.Files.ContainsKey(name))
                throw new StorageIoException($"{entries.PathOf(name)} exists.");
            ApplyChange(DiskOperationKind.Create, name, () => entries.Create(name));
            return new SimulatedFile(disk, entries.PathOf(name), name, entries.Files[name]);
        }
    }

    public IStorageFile Open(string name)
    {
        lock (disk.Gate)
        {
            ThrowIfBadNameOrUnusable(name);
            if (!entries.Files.TryGetValue(name, out SimulatedInode? inode))
                throw new StorageIoException($"{entries.PathOf(name)}: no such file.");
            return new SimulatedFile(disk, entries.PathOf(name), name, inode);
        }
    }

    public void Rename(string from, string to)
    {
        lock (disk.Gate)
        {
            ThrowIfBadNameOrUnusable(from);
            ThrowIfBadNameOrUnusable(to);
            if (!entries.Files.ContainsKey(from))
                throw new StorageIoException($"{entries.PathOf(from)}: no such file.");
            ThrowIfFileOpen(from);
            ApplyChange(DiskOperationKind.Rename, from, () => entries.Rename(from, to));
        }
    }

    public void Delete(string name)
    {
        lock (disk.Gate)
        {
            ThrowIfBadNameOrUnusable(name);
            ThrowIfFileOpen(name);
            ApplyChange(DiskOperationKind.Delete, name, () => entries.Delete(name));
        }
    }

    public IStorageDirectory OpenDirectory(string name)
    {
        lock (disk.Gate)
        {
            ThrowIfBadNameOrUnusable(name);
            return new SimulatedDirectory(disk, SimulatedDisk.GetOrAddSubdirectory(entries, name));
        }
    }

    // A subdirectory represents another disk.
    public IStorageDirectory? OpenMounted(string path) =>
        ListDirectories().FirstOrDefault(name => path == "/" + entries.PathOf(name)) is { } mounted ? OpenDirectory(mounted) : null;

    public void Flush()
    {
        lock (disk.Gate)
        {
            ThrowIfUnusable();
            DiskFault fault = disk.BeginOperationAndPickFault(DiskOperationKind.FlushDirectory, entries.Path, 0, 0);
            if (fault == DiskFault.Crash)
                throw disk.PowerOff();
            if (fault == DiskFault.Fail)
            {
                _hasFlushFailed = true;
                ThrowIfUnusable();
            }

            entries.Flush();
        }
    }

    public IDisposable Lock()
    {
        lock (disk.Gate)
        {
            ThrowIfUnusable();
            if (entries.IsLocked)
                throw new StorageLockedException($"{Path} is locked by another live process.");
            entries.IsLocked = true;
            return new SimulatedDirectoryLock(disk, entries, _bootNumber);
        }
    }

    public void Dispose()
    {
    }

    private void ApplyChange(DiskOperationKind kind, string name, Action change)
    {
        DiskFault fault = disk.BeginOperationAndPickFault(kind, entries.PathOf(name), 0, 0);
        change();
        if (fault == DiskFault.Crash)
            throw disk.PowerOff();
    }

    private void ThrowIfBadNameOrUnusable(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (name.Contains('/', StringComparison.Ordinal) || name is "." or "..")
            throw new ArgumentException($"'{name}' is a path, but must be a file name without a directory.", nameof(name));
        ThrowIfUnusable();
    }

    private void ThrowIfFileOpen(string name)
    {
        if (entries.Files.TryGetValue(name, out SimulatedInode? inode) && inode.OpenHandleCount > 0)
            throw new StorageIoException($"{entries.PathOf(name)} is open.");
    }

    private void ThrowIfUnusable()
    {
        disk.ThrowIfCrashed(_bootNumber);
        if (_hasFlushFailed)
            throw new StorageFailedException($"A flush of the directory {Path} failed, so the directory can no longer be used.");
    }

    private sealed class SimulatedDirectoryLock(SimulatedDisk disk, SimulatedDirectoryEntries entries, int bootNumber) : IDisposable
    {
        private bool _isReleased;

        public void Dispose()
        {
            lock (disk.Gate)
            {
                if (!_isReleased && bootNumber == disk.BootNumber)
                    entries.IsLocked = false;
                _isReleased = true;
            }
        }
    }
}

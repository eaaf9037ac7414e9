using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Testing.Disk;

/// <summary>
/// An in-memory disk with realistic failures. A crash loses, keeps or tears unflushed data in sectors of 512 bytes. Flushes can fail, the disk can
/// fill up, and bits can rot. The same seed and calls always give the same result.
/// </summary>
/// <remarks>
/// It is thread-safe, and a run is repeatable if its calls come in the same order. A subdirectory is durable when it is opened; files and names are
/// durable only after a flush. After <see cref="Crash"/>, every call on previously opened storage throws <see cref="StorageFailedException"/>.
/// </remarks>
/// <param name="random">Decides what crashes keep and what failed flushes write. Do not share it.</param>
internal sealed class SimulatedDisk(SplittableRandom random)
{
    private SimulatedDirectoryEntries _root = new("");
    private int _bootNumber;
    private bool _isPoweredOff;

    /// <summary>The root directory. Get it again after a crash.</summary>
    public IStorageDirectory Root => new SimulatedDirectory(this, _root);

    /// <summary>Chooses the fault for each operation. It is called under the disk's lock. Null means no faults.</summary>
    public Func<DiskOperation, DiskFault>? Faults { get; set; }

    /// <summary>The disk's capacity. Operations that would exceed it fail with a full disk.</summary>
    /// <value>Bytes; unlimited by default. May change at any time, also below what is used.</value>
    public long CapacityBytes { get; set; } = long.MaxValue;

    /// <summary>The total length of all files.</summary>
    public long UsedBytes
    {
        get
        {
            lock (Gate)
                return SumFileBytes(_root);
        }
    }

    /// <summary>The number of operations that have changed or flushed something. The next one gets this number plus one.</summary>
    public long Operations { get; private set; }

    /// <summary>The total number of reads.</summary>
    public long Reads { get; private set; }

    /// <summary>The total number of writes.</summary>
    public long Writes { get; private set; }

    /// <summary>The total number of bytes written.</summary>
    public long BytesWritten { get; private set; }

    /// <summary>The total number of file flushes.</summary>
    public long Flushes { get; private set; }

    /// <summary>Whether the machine stopped at a <see cref="DiskFault.Crash"/> and waits for <see cref="Crash"/>.</summary>
    public bool IsOff
    {
        get
        {
            lock (Gate)
                return _isPoweredOff;
        }
    }

    internal object Gate { get; } = new();

    internal int BootNumber => _bootNumber;

    /// <summary>
    /// Simulates a power failure and a restart. Each unflushed sector and name is randomly lost or kept. Locks are released, and <see cref="Faults"/>
    /// stays set.
    /// </summary>
    public void Crash()
    {
        lock (Gate)
        {
            using List<int>.Enumerator crashOutcomes = _root.PickCrashOutcomes((CrashWriteLossMode)random.Next(4), random).GetEnumerator();
            _root = _root.CopyAfterCrash(crashOutcomes);
            _bootNumber++;
            _isPoweredOff = false;
        }
    }

    /// <summary>
    /// Simulates killing the process without a power failure, so unflushed data is kept. Locks are released, and previously opened storage becomes
    /// unusable.
    /// </summary>
    /// <remarks>Data that a failed flush did not write is lost, as if the page cache had dropped it.</remarks>
    public void Kill()
    {
        lock (Gate)
        {
            _root.ReleaseLocksAndHandles();
            _bootNumber++;
        }
    }

    /// <summary>Lists all files, as paths with slashes, in ordinal order.</summary>
    public IReadOnlyList<string> Files()
    {
        lock (Gate)
        {
            List<string> paths = [];
            CollectFilePaths(_root, paths);
            paths.Sort(StringComparer.Ordinal);
            return paths;
        }
    }

    /// <summary>The total length of the files whose paths begin with a prefix.</summary>
    internal long TotalBytesUnderPathPrefix(string prefix)
    {
        lock (Gate)
            return Files().Where(path => path.StartsWith(prefix, StringComparison.Ordinal)).Sum(path => FindInode(path).Length);
    }

    /// <summary>The content of a file as the running machine sees it. No fault applies.</summary>
    /// <param name="path">The path with slashes, relative to the root.</param>
    public byte[] ReadFile(string path)
    {
        lock (Gate)
        {
            SimulatedInode inode = FindInode(path);
            byte[] content = new byte[inode.Length];
            inode.Read(0, content);
            return content;
        }
    }

    /// <summary>Creates or replaces a file durably, as an external program would. Open handles keep the old file.</summary>
    /// <param name="path">The path with slashes, relative to the root; directories are created.</param>
    /// <param name="content">The bytes.</param>
    public void WriteFile(string path, ReadOnlySpan<byte> content)
    {
        ArgumentException.ThrowIfNullOrEmpty(path);
        lock (Gate)
        {
            string[] parts = path.Split('/');
            SimulatedDirectoryEntries directory = _root;
            foreach (string part in parts[..^1])
                directory = GetOrAddSubdirectory(directory, part);
            directory.Create(parts[^1]);
            directory.Files[parts[^1]].Write(0, content);
            directory.Files[parts[^1]].Flush();
            directory.Flush();
        }
    }

    /// <summary>Flips bits of one byte, both in the cache and on the disk.</summary>
    /// <param name="path">The path with slashes, relative to the root.</param>
    /// <param name="offset">The byte, from the start of the file.</param>
    /// <param name="mask">The bits to flip; one bit by default.</param>
    public void Corrupt(string path, long offset, byte mask = 1)
    {
        lock (Gate)
        {
            SimulatedInode inode = FindInode(path);
            ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual(offset, inode.Length);
            inode.FlipBits(offset, mask);
        }
    }

    /// <summary>Makes a range of a file unreadable: reads that touch it throw <see cref="StorageIoException"/>, also after crashes.</summary>
    /// <param name="path">The path with slashes, relative to the root.</param>
    /// <param name="offset">The first byte.</param>
    /// <param name="length">How many bytes.</param>
    public void MakeUnreadable(string path, long offset, long length)
    {
        lock (Gate)
            FindInode(path).MakeUnreadable(offset, length);
    }

    /// <summary>Returns a copy of the disk with only the flushed data. This disk is unchanged.</summary>
    internal SimulatedDisk CopyWithOnlyFlushedData() => CopyAfterCrash(Enumerable.Repeat(0, int.MaxValue));

    /// <summary>Returns a copy of the disk as <see cref="Crash"/> could leave it. This disk and its random numbers are unchanged.</summary>
    internal SimulatedDisk CopyAfterPowerFailure(SplittableRandom outcomeRandom)
    {
        lock (Gate)
            return CopyAfterCrash(_root.PickCrashOutcomes((CrashWriteLossMode)outcomeRandom.Next(4), outcomeRandom));
    }

    /// <summary>Returns the number of possible crash outcomes for each unflushed item.</summary>
    internal int[] CrashOutcomeCounts()
    {
        lock (Gate)
            return [.. _root.CrashOutcomeCounts()];
    }

    /// <summary>Returns a copy of the disk after a crash with the given outcomes. This disk is unchanged.</summary>
    internal SimulatedDisk CopyAfterCrash(IEnumerable<int> crashOutcomes)
    {
        lock (Gate)
        {
            using IEnumerator<int> outcomeEnumerator = crashOutcomes.GetEnumerator();
            return new SimulatedDisk(random.Fork("after a crash")) { _root = _root.CopyAfterCrash(outcomeEnumerator) };
        }
    }

    internal static SimulatedDirectoryEntries GetOrAddSubdirectory(SimulatedDirectoryEntries parent, string name)
    {
        if (!parent.Subdirectories.TryGetValue(name, out SimulatedDirectoryEntries? directory))
            parent.Subdirectories.Add(name, directory = new SimulatedDirectoryEntries(parent.PathOf(name)));
        return directory;
    }

    /// <summary>Counts an operation and chooses its fault. It throws for the faults that need no further action.</summary>
    /// <returns>The fault that the caller must simulate. For a crash, the caller performs its part and then calls <see cref="PowerOff"/>.</returns>
    internal DiskFault BeginOperationAndPickFault(DiskOperationKind kind, string path, long offset, long length)
    {
        CountOperation(kind, length);
        DiskOperation operation = new(kind, path, offset, length, kind == DiskOperationKind.Read ? 0 : Operations);
        DiskFault fault = Faults?.Invoke(operation) ?? DiskFault.None;
        bool needsSpace = kind is DiskOperationKind.Write or DiskOperationKind.SetLength or DiskOperationKind.Create;
        if (fault == DiskFault.Full && needsSpace)
            throw new StorageFullException($"{path}: the simulated disk is full.");
        if (fault == DiskFault.FailAfter && kind != DiskOperationKind.Write)
            fault = DiskFault.Fail;
        if (fault == DiskFault.Fail && kind is not (DiskOperationKind.Flush or DiskOperationKind.FlushDirectory))
            throw new StorageIoException($"{path}: the simulated device refused to {kind} at offset {offset}.");
        return fault;
    }

    /// <summary>Throws if growing a file would exceed the capacity.</summary>
    internal void ThrowIfOverCapacity(SimulatedInode inode, long length)
    {
        long growthBytes = length - inode.Length;
        if (growthBytes > 0 && CapacityBytes != long.MaxValue && SumFileBytes(_root) + growthBytes > CapacityBytes)
            throw new StorageFullException($"The simulated disk of {CapacityBytes} bytes is full.");
    }

    /// <summary>Performs a write, subject to its fault.</summary>
    internal void WriteWithFault(SimulatedInode inode, DiskFault fault, long offset, ReadOnlySpan<byte> source)
    {
        switch (fault)
        {
            case DiskFault.Lose:
                break;
            case DiskFault.LoseNoticeably:
                inode.WithholdWrite(offset, source);
                break;
            case DiskFault.Stray:
                inode.Write(RandomSectorOffset(inode.Length), source);
                break;
            case DiskFault.StrayNoticeably:
                inode.Write(RandomSectorOffset(offset), source);
                inode.WithholdWrite(offset, source);
                break;
            default:
                inode.Write(offset, source);
                break;
        }
    }

    private long RandomSectorOffset(long limit) =>
        random.Next(Math.Max(1, limit / SimulatedInode.SectorBytes)) * SimulatedInode.SectorBytes;

    internal void FailFlush(SimulatedInode inode) => inode.FailFlush(random);

    internal StorageFailedException PowerOff()
    {
        _isPoweredOff = true;
        return CrashedError();
    }

    internal void ThrowIfCrashed(int bootNumber)
    {
        if (_isPoweredOff || bootNumber != _bootNumber)
            throw CrashedError();
    }

    private static StorageFailedException CrashedError() => new("The simulated machine has crashed.");

    private static long SumFileBytes(SimulatedDirectoryEntries directory) =>
        directory.Files.Values.Sum(file => file.Length) + directory.Subdirectories.Values.Sum(SumFileBytes);

    private static void CollectFilePaths(SimulatedDirectoryEntries directory, List<string> paths)
    {
        paths.AddRange(directory.Files.Keys.Select(directory.PathOf));
        foreach (SimulatedDirectoryEntries subdirectory in directory.Subdirectories.Values)
            CollectFilePaths(subdirectory, paths);
    }

    private void CountOperation(DiskOperationKind kind, long length)
    {
        if (kind == DiskOperationKind.Read)
        {
            Reads++;
            return;
        }

        Operations++;
        if (kind == DiskOperationKind.Flush)
            Flushes++;
        if (kind == DiskOperationKind.Write)
        {
            Writes++;
            BytesWritten += length;
        }
    }

    private SimulatedInode FindInode(string path)
    {
        ArgumentException.ThrowIfNullOrEmpty(path);
        string[] parts = path.Split('/');
        SimulatedDirectoryEntries? directory = _root;
        foreach (string part in parts[..^1])
            directory = directory?.Subdirectories.GetValueOrDefault(part);
        return directory is not null && directory.Files.TryGetValue(parts[^1], out SimulatedInode? inode)
            ? inode
            : throw new StorageIoException($"{path}: no such file on the simulated disk.");
    }
}

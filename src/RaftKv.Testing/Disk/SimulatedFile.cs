using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Testing.Disk;

/// <summary>A handle to a file of a <see cref="SimulatedDisk"/>. It is valid until the machine crashes.</summary>
internal sealed class SimulatedFile : IStorageFile
{
    private readonly SimulatedDisk _disk;
    private readonly string _path;
    private readonly SimulatedInode _inode;
    private readonly int _bootNumber;
    private bool _hasFlushFailed;
    private bool _disposed;

    public SimulatedFile(SimulatedDisk disk, string path, string name, SimulatedInode inode)
    {
        _disk = disk;
        _path = path;
        _inode = inode;
        _bootNumber = disk.BootNumber;
        Name = name;
        inode.OpenHandleCount++;
    }

    public string Name { get; }

    public long Length
    {
        get
        {
            lock (_disk.Gate)
                return _inode.Length;
        }
    }

    public void ReadExactly(long offset, Span<byte> destination)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(offset);
        lock (_disk.Gate)
        {
            ThrowIfUnusable();
            if (_disk.BeginOperationAndPickFault(DiskOperationKind.Read, _path, offset, destination.Length) == DiskFault.Crash)
                throw _disk.PowerOff();
            if (offset + destination.Length > _inode.Length)
                throw new StorageCorruptException(Name, _inode.Length, $"the file ends before offset {offset + destination.Length}");
            if (_inode.IsUnreadable(offset, destination.Length))
                throw new StorageIoException($"{_path}: the simulated device cannot read {destination.Length} bytes at offset {offset}.");
            _inode.Read(offset, destination);
        }
    }

    public void Write(long offset, ReadOnlySpan<byte> source)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(offset);
        lock (_disk.Gate)
        {
            ThrowIfUnusable();
            DiskFault fault = _disk.BeginOperationAndPickFault(DiskOperationKind.Write, _path, offset, source.Length);
            _disk.ThrowIfOverCapacity(_inode, offset + source.Length);
            _disk.WriteWithFault(_inode, fault, offset, source);
            if (fault == DiskFault.Crash)
                throw _disk.PowerOff();
            if (fault == DiskFault.FailAfter)
                throw new StorageIoException($"{_path}: the simulated device failed after a write at offset {offset}.");
        }
    }

    public void SetLength(long length)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(length);
        lock (_disk.Gate)
        {
            ThrowIfUnusable();
            DiskFault fault = _disk.BeginOperationAndPickFault(DiskOperationKind.SetLength, _path, length, 0);
            _disk.ThrowIfOverCapacity(_inode, length);
            _inode.SetLength(length);
            if (fault == DiskFault.Crash)
                throw _disk.PowerOff();
        }
    }

    public void Flush()
    {
        lock (_disk.Gate)
        {
            ThrowIfUnusable();
            DiskFault fault = _disk.BeginOperationAndPickFault(DiskOperationKind.Flush, _path, 0, 0);
            if (fault == DiskFault.Crash)
                throw _disk.PowerOff();
            if (fault == DiskFault.Fail)
            {
                _disk.FailFlush(_inode);
                _hasFlushFailed = true;
                ThrowIfUnusable();
            }

            _inode.Flush();
        }
    }

    public void Dispose()
    {
        lock (_disk.Gate)
        {
            if (!_disposed && _bootNumber == _disk.BootNumber)
                _inode.OpenHandleCount--;
            _disposed = true;
        }
    }

    private void ThrowIfUnusable()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        _disk.ThrowIfCrashed(_bootNumber);
        if (_hasFlushFailed)
            throw new StorageFailedException($"A flush of {_path} failed, so the file can no longer be read or written.");
    }
}

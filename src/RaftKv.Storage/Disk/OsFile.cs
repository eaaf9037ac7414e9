using System.Diagnostics.CodeAnalysis;
using Microsoft.Win32.SafeHandles;

namespace RaftKv.Storage.Disk;

/// <summary>An operating system file, with unbuffered reads and writes at explicit offsets.</summary>
/// <remarks>
/// On Linux a flush is fdatasync: it persists the data and the length, not the times. It is <c>F_FULLFSYNC</c> on macOS, and
/// <c>FlushFileBuffers</c> on Windows.
/// </remarks>
internal sealed class OsFile : IStorageFile
{
    private const string UnreservedSpaceNote =
        "The file did not grow, but the file system needs new blocks for the write. Preallocation reserves nothing on a copy-on-write file system, "
        + "or on XFS while a reflink copy shares the file's blocks.";

    private readonly string _path;
    private readonly SafeFileHandle _handle;
    private readonly long _lengthMax;
    private long _length;
    private (long Offset, long Length) _lastWriteBackRange;    // the range of the last BeginWriteBack call
    private volatile bool _hasFailed;

    /// <summary>Wraps an open file.</summary>
    /// <param name="path">Its path.</param>
    /// <param name="handle">The file.</param>
    /// <param name="lengthMax">The file's maximum length.</param>
    public OsFile(string path, SafeFileHandle handle, long lengthMax)
    {
        _lengthMax = lengthMax;
        _path = path;
        _handle = handle;
        _length = RandomAccess.GetLength(handle);
        Name = System.IO.Path.GetFileName(path);
    }

    public string Name { get; }

    public long Length => Volatile.Read(ref _length);

    public long WrittenEnd => OperatingSystem.IsLinux() ? LibC.FindDataEnd(_handle, Length) : Length;

    public void ReadExactly(long offset, Span<byte> destination)
    {
        ThrowIfFailed();
        while (!destination.IsEmpty)
        {
            int bytesRead;
            try
            {
                bytesRead = RandomAccess.Read(_handle, destination, offset);
            }
            catch (Exception error) when (OsErrorTranslator.IsSystemError(error))
            {
                throw new StorageIoException($"Reading {_path} at offset {offset} failed: {error.Message}", error);
            }

            if (bytesRead == 0)
                throw new StorageCorruptException(Name, offset, $"the read extends {destination.Length} bytes past the end of the file");
            offset += bytesRead;
            destination = destination[bytesRead..];
        }
    }

    public void Write(long offset, ReadOnlySpan<byte> source)
    {
        ThrowIfFailed();
        ThrowIfOverFileSizeLimit(offset + source.Length);
        try
        {
            RandomAccess.Write(_handle, source, offset);
        }
        catch (Exception error) when (OsErrorTranslator.IsSystemError(error))
        {
            StorageException failure = OsErrorTranslator.Translate($"Writing {source.Length} bytes to {_path} at offset {offset} failed", error);
            throw failure is StorageFullException && offset + source.Length <= _length
                ? new StorageFullException($"{failure.Message.TrimEnd('.')}. {UnreservedSpaceNote}", error)
                : failure;
        }

        if (offset + source.Length > _length)
            Volatile.Write(ref _length, offset + source.Length);
    }

    public void SetLength(long length)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(length);
        ThrowIfFailed();
        ThrowIfOverFileSizeLimit(length);
        try
        {
            if (length <= _length || !TryPreallocate(length))
                RandomAccess.SetLength(_handle, length);
        }
        catch (Exception error) when (OsErrorTranslator.IsSystemError(error))
        {
            throw OsErrorTranslator.Translate($"Setting the length of {_path} to {length} bytes failed", error);
        }

        Volatile.Write(ref _length, length);
    }

    public void BeginWriteBack(long offset, long length)
    {
        ThrowIfFailed();
        if (!OperatingSystem.IsLinux())
            return;
        // The kernel reports a writeback error only once, so the next flush would miss it. Treat it as a failed flush here.
        int error = _lastWriteBackRange.Length > 0 ? LibC.WaitForWriteBack(_handle, _lastWriteBackRange.Offset, _lastWriteBackRange.Length) : 0;
        if (error == 0 && length > 0)
            error = LibC.BeginWriteBack(_handle, offset, length);
        if (error != 0)
            MarkFailedAndThrow(new IOException($"sync_file_range: {LibC.DescribeError(error)}", error));
        _lastWriteBackRange = (offset, length);
    }

    public void Evict(long offset, long length)
    {
        if (length > 0)
            OsFileCacheEvictor.Evict(_handle, offset, length);
    }

    public void Flush()
    {
        ThrowIfFailed();
        try
        {
            int error = DiskFlusher.FlushFile(_handle);
            if (error != 0)
                throw new IOException(LibC.DescribeError(error), error);
        }
        catch (Exception error) when (OsErrorTranslator.IsSystemError(error))
        {
            MarkFailedAndThrow(error);
        }
    }

    // Marks the file as failed. After a failed flush, the kernel may mark unwritten pages as clean. A second flush would then succeed falsely, and
    // the next process would read data that is not on disk. Evicting the cache makes later reads come from the device.
    [DoesNotReturn]
    private void MarkFailedAndThrow(Exception error)
    {
        _hasFailed = true;
        OsFileCacheEvictor.Evict(_handle, 0, 0);
        string message = $"Flushing {_path} failed, so its content on disk is unknown";
        throw new StorageFailedException(
            $"{message}: {error.Message}", OsErrorTranslator.IsOutOfSpace(error) ? OsErrorTranslator.Translate(message, error) : error);
    }

    public void Dispose() => _handle.Dispose();

    private bool TryPreallocate(long length)
    {
        if (!OperatingSystem.IsLinux())
            return false;
        int error = LibC.PreallocateBlocks(_handle, _length, length - _length);
        if (LibC.IsOutOfSpace(error))
        {
            RandomAccess.SetLength(_handle, _length);
            throw new IOException(LibC.DescribeError(error), error);
        }

        return error == 0;
    }

    // Checks the file size limit in advance, because exceeding it would kill the process.
    private void ThrowIfOverFileSizeLimit(long length)
    {
        if (length > _lengthMax && length > _length)
        {
            throw new StorageFullException(
                $"{_path} cannot grow to {length} bytes: the file size limit of the process is {_lengthMax} bytes (ulimit -f).");
        }
    }

    private void ThrowIfFailed()
    {
        if (_hasFailed)
            throw new StorageFailedException($"An earlier flush of {_path} failed, so the file can no longer be read or written.");
    }
}

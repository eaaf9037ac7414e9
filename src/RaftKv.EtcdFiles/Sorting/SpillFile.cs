using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace RaftKv.EtcdFiles.Sorting;

/// <summary>A temporary file for the runs that do not fit in memory. It is deleted even if the process crashes.</summary>
/// <param name="folder">The folder for the file.</param>
internal sealed class SpillFile(string folder) : IDisposable
{
    private const int WriteBufferBytes = 1 << 20;

    private byte[] _buffer = new byte[WriteBufferBytes];
    private int _bufferedBytes;
    private FileStream? _file;
    private long _length;

    private SafeFileHandle Handle => (_file ??= OwnerOnlyFiles.CreateTemporary(folder, "sorting")).SafeFileHandle;

    /// <summary>Appends a sorted run.</summary>
    /// <returns>The offsets of its heads, its records and its end.</returns>
    /// <exception cref="IOException">The file cannot be written, for example because the disk is full.</exception>
    /// <exception cref="UnauthorizedAccessException">The file cannot be created in the folder.</exception>
    public (long Heads, long Records, long End) Append(SortRunBuffer sortedRun)
    {
        long keysOffset = _length;
        WriteBuffered(MemoryMarshal.AsBytes(sortedRun.SortKeys));
        long recordsOffset = _length + _bufferedBytes;
        foreach (VersionSortKey sortKey in sortedRun.SortKeys)
            WriteBuffered(sortedRun.RecordOf(sortKey));
        FlushBuffer();
        return (keysOffset, recordsOffset, _length);
    }

    /// <summary>Reads exactly enough bytes to fill the destination.</summary>
    public void Read(long offset, Span<byte> destination)
    {
        while (!destination.IsEmpty)
        {
            int count = RandomAccess.Read(Handle, destination, offset);
            if (count == 0)
                throw new EndOfStreamException("A temporary file ended unexpectedly.");
            destination = destination[count..];
            offset += count;
        }
    }

    /// <summary>Reads an exact number of bytes into a shared buffer, which is valid until the next call.</summary>
    public ReadOnlySpan<byte> Read(long offset, int count)
    {
        if (_buffer.Length < count)
            _buffer = new byte[Math.Max(count, 2L * _buffer.Length)];
        Read(offset, _buffer.AsSpan(0, count));
        return _buffer.AsSpan(0, count);
    }

    public void Dispose() => _file?.Dispose();

    private void WriteBuffered(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            int count = Math.Min(bytes.Length, _buffer.Length - _bufferedBytes);
            bytes[..count].CopyTo(_buffer.AsSpan(_bufferedBytes));
            _bufferedBytes += count;
            bytes = bytes[count..];
            if (_bufferedBytes == _buffer.Length)
                FlushBuffer();
        }
    }

    private void FlushBuffer()
    {
        RandomAccess.Write(Handle, _buffer.AsSpan(0, _bufferedBytes), _length);
        _length += _bufferedBytes;
        _bufferedBytes = 0;
    }
}

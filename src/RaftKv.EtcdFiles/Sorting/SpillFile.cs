using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace RaftKv.EtcdFiles.Sorting;

/// <summary>A temporary file for the runs that do not fit in memory. It is deleted even if the process crashes.</summary>
/// <param name="folder">The folder for the file.</param>
internal sealed class SpillFile(string folder) : IDisposable
{
    private const int WriteBytes = 1 << 20;

    private byte[] _gathered = new byte[WriteBytes];
    private int _gatheredLength;
    private FileStream? _file;
    private long _length;

    private SafeFileHandle Handle => (_file ??= Create()).SafeFileHandle;

    /// <summary>Appends a sorted run.</summary>
    /// <returns>The offsets of its heads, its records and its end.</returns>
    /// <exception cref="IOException">The file cannot be written, for example because the disk is full.</exception>
    /// <exception cref="UnauthorizedAccessException">The file cannot be created in the folder.</exception>
    public (long Heads, long Records, long End) Append(PartMemory part)
    {
        long heads = _length;
        Gather(MemoryMarshal.AsBytes(part.Heads));
        long records = _length + _gatheredLength;
        foreach (VersionHead head in part.Heads)
            Gather(part.RecordOf(head));
        Write();
        return (heads, records, _length);
    }

    /// <summary>Reads exactly enough bytes to fill the destination.</summary>
    public void Read(long from, Span<byte> destination)
    {
        while (!destination.IsEmpty)
        {
            int count = RandomAccess.Read(Handle, destination, from);
            if (count == 0)
                throw new EndOfStreamException("A temporary file ended unexpectedly.");
            destination = destination[count..];
            from += count;
        }
    }

    /// <summary>Reads an exact number of bytes into a shared buffer, which is valid until the next call.</summary>
    public ReadOnlySpan<byte> Read(long from, int count)
    {
        if (_gathered.Length < count)
            _gathered = new byte[Math.Max(count, 2L * _gathered.Length)];
        Read(from, _gathered.AsSpan(0, count));
        return _gathered.AsSpan(0, count);
    }

    public void Dispose() => _file?.Dispose();

    private void Gather(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            int count = Math.Min(bytes.Length, _gathered.Length - _gatheredLength);
            bytes[..count].CopyTo(_gathered.AsSpan(_gatheredLength));
            _gatheredLength += count;
            bytes = bytes[count..];
            if (_gatheredLength == _gathered.Length)
                Write();
        }
    }

    private void Write()
    {
        RandomAccess.Write(Handle, _gathered.AsSpan(0, _gatheredLength), _length);
        _length += _gatheredLength;
        _gatheredLength = 0;
    }

    private FileStream Create()
    {
        string path = Path.Combine(folder, $".sorting-{Guid.NewGuid():N}");
        FileStreamOptions options = new()
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.ReadWrite,
            Share = FileShare.Delete,
            BufferSize = 0,
            Options = OperatingSystem.IsWindows() ? FileOptions.DeleteOnClose : FileOptions.None,
        };
        FileStream file = PrivateFiles.Open(path, options);
        // On Unix, an open file can be unlinked, and then disappears when it is closed.
        if (!OperatingSystem.IsWindows())
            BusyFiles.Delete(path);
        return file;
    }
}

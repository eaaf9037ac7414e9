using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Mvcc;

/// <summary>Receives the bytes of a <see cref="StoreExporter"/> in order, and writes their store next to the directory's current store.</summary>
/// <param name="directory">The store's directory.</param>
/// <param name="length">The number of bytes that will arrive, or 0 if it is unknown.</param>
internal sealed class StoreImporter(IStorageDirectory directory, long length = 0) : IDisposable
{
    private readonly byte[] _receivedMagic = new byte[DumpHeader.Magic.Length];
    private long _offset;
    private DumpLoader? _dumpLoader;
    private StoreRestore? _fileRestore;

    /// <exception cref="StorageCorruptException">The bytes are a damaged dump.</exception>
    public void Write(ReadOnlySpan<byte> bytes)
    {
        if (_offset < _receivedMagic.Length)
        {
            int count = Math.Min(_receivedMagic.Length - (int)_offset, bytes.Length);
            bytes[..count].CopyTo(_receivedMagic.AsSpan((int)_offset));
            bytes = bytes[count..];
            if ((_offset += count) < _receivedMagic.Length)
                return;
            if (DumpHeader.Magic.SequenceEqual(_receivedMagic))
                _dumpLoader = new DumpLoader(directory, StoreRestore.TemporaryName, "the received store");
            else
                GetOrBeginFileRestore().Write(0, _receivedMagic);
        }
        if (_dumpLoader is null)
            GetOrBeginFileRestore().Write(_offset, bytes);
        else
            _dumpLoader.LoadChunk(bytes);
        _offset += bytes.Length;
    }

    /// <summary>Makes the received store durable and verifies it. Completing the result replaces the current store.</summary>
    /// <exception cref="StorageCorruptException">The bytes are damaged or incomplete. The current store is unchanged.</exception>
    public StoreRestore FlushAndVerify()
    {
        if (_dumpLoader is null)
        {
            GetOrBeginFileRestore().Verify();
            return GetOrBeginFileRestore();
        }
        _dumpLoader.ThrowIfIncomplete();
        _dumpLoader.FlushAndClose();
        return StoreRestore.FromVerifiedFile(directory, StoreRestore.TemporaryName);
    }

    public void Dispose()
    {
        _dumpLoader?.Dispose();
        _fileRestore?.Dispose();
    }

    private StoreRestore GetOrBeginFileRestore() => _fileRestore ??= StoreRestore.Begin(directory, length);
}

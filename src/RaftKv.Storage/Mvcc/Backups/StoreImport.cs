using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Mvcc;

/// <summary>Receives the bytes of a <see cref="StoreExport"/> in order, and writes their store next to the directory's current store.</summary>
/// <param name="directory">The store's directory.</param>
/// <param name="length">The number of bytes that will arrive, or 0 if it is unknown.</param>
internal sealed class StoreImport(IStorageDirectory directory, long length = 0) : IDisposable
{
    private readonly byte[] _start = new byte[DumpHeader.Magic.Length];
    private long _offset;
    private DumpLoader? _dump;
    private StoreRestore? _copy;

    /// <exception cref="StorageCorruptException">The bytes are a damaged dump.</exception>
    public void Write(ReadOnlySpan<byte> bytes)
    {
        if (_offset < _start.Length)
        {
            int count = Math.Min(_start.Length - (int)_offset, bytes.Length);
            bytes[..count].CopyTo(_start.AsSpan((int)_offset));
            bytes = bytes[count..];
            if ((_offset += count) < _start.Length)
                return;
            if (DumpHeader.Magic.SequenceEqual(_start))
                _dump = new DumpLoader(directory, StoreRestore.TemporaryName, "the received store");
            else
                Copy().Write(0, _start);
        }
        if (_dump is null)
            Copy().Write(_offset, bytes);
        else
            _dump.Write(bytes);
        _offset += bytes.Length;
    }

    /// <summary>Makes the received store durable and verifies it. Completing the result replaces the current store.</summary>
    /// <exception cref="StorageCorruptException">The bytes are damaged or incomplete. The current store is unchanged.</exception>
    public StoreRestore Verify()
    {
        if (_dump is null)
        {
            Copy().Verify();
            return Copy();
        }
        _dump.RequireEnd();
        _dump.Complete();
        return StoreRestore.OfVerified(directory, StoreRestore.TemporaryName);
    }

    public void Dispose()
    {
        _dump?.Dispose();
        _copy?.Dispose();
    }

    private StoreRestore Copy() => _copy ??= StoreRestore.Begin(directory, length);
}

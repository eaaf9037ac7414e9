using System.Buffers.Binary;
using System.Security.Cryptography;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Storage;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>A slice of the store as of one batch. While the slice is open, the store is neither replaced nor closed.</summary>
/// <remarks>
/// Slices cover the keys and their history (<see cref="MvccReadTransaction.HashSlice"/>), and then the blobs: leases, records and sessions. A
/// position among the blobs is the byte 3, followed by the name of the preceding blob. Each name and blob is hashed with a 4-byte little-endian
/// length prefix.
/// </remarks>
internal sealed class StoreSliceHasher : IMachineSlice
{
    // A few milliseconds of work.
    public const long SliceBytes = 4 * 1024 * 1024;

    private const byte BlobsMarker = 3;
    private const int BlobsPerPage = 256;

    private readonly ReaderGate _readers;
    private readonly MvccReadTransaction _view;
    private readonly ReadOnlyMemory<byte> _from;

    private readonly bool _includesBlobs;

    private StoreSliceHasher(ReaderGate readers, MvccReadTransaction view, ReadOnlyMemory<byte> from, bool includesBlobs) =>
        (_readers, _view, _from, _includesBlobs) = (readers, view, from, includesBlobs);

    /// <param name="machine">The store.</param>
    /// <param name="from">Where the slice begins.</param>
    /// <param name="format">The active machine format. Blobs are hashed only from format 2 on, because older members hash only keys.</param>
    public static StoreSliceHasher Open(KeyValueStateMachine machine, ReadOnlyMemory<byte> from, int format)
    {
        machine.Readers.Enter();
        try
        {
            return new StoreSliceHasher(machine.Readers, machine.Store.BeginRead(), from, format >= MachineFormat.Second);
        }
        catch
        {
            machine.Readers.Leave();
            throw;
        }
    }

    public SliceDigest Compute()
    {
        try
        {
            if (_from.Span is [BlobsMarker, .. var after])
                return HashBlobs(after.ToArray());
            byte[] digest = _view.HashSlice(_from.Span, SliceBytes, out byte[] next);
            return new SliceDigest(digest, next.Length == 0 && _includesBlobs ? [BlobsMarker] : next);
        }
        catch (InvariantViolationException violation)
        {
            throw new StorageCorruptException(MvccStore.FileName, 0, violation.Message);
        }
    }

    private SliceDigest HashBlobs(ReadOnlyMemory<byte> after)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        Append(hash, _from.Span);
        for (long bytesLeft = SliceBytes; bytesLeft > 0;)
        {
            IReadOnlyList<NamedBlob> blobs = _view.ListBlobs([], after.Span, BlobsPerPage);
            foreach (NamedBlob blob in blobs)
            {
                Append(hash, blob.Name.Span);
                Append(hash, blob.Value.Span);
                bytesLeft -= blob.Name.Length + blob.Value.Length;
            }
            if (blobs.Count < BlobsPerPage)
                return new SliceDigest(hash.GetHashAndReset(), default);
            after = blobs[^1].Name;
        }
        byte[] next = [BlobsMarker, .. after.Span];
        Append(hash, next);
        return new SliceDigest(hash.GetHashAndReset(), next);
    }

    private static void Append(IncrementalHash hash, ReadOnlySpan<byte> bytes)
    {
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(length, bytes.Length);
        hash.AppendData(length);
        hash.AppendData(bytes);
    }

    public void Dispose()
    {
        _view.Dispose();
        _readers.Leave();
    }
}

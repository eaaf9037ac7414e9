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

    private const byte BlobCursorMarker = 3;
    private const int BlobsPerPage = 256;

    private readonly KeyValueStateMachine _machine;
    private readonly MvccReadTransaction _view;
    private readonly ReadOnlyMemory<byte> _startCursor;

    private readonly bool _includesBlobs;

    private StoreSliceHasher(KeyValueStateMachine machine, MvccReadTransaction view, ReadOnlyMemory<byte> startCursor, bool includesBlobs) =>
        (_machine, _view, _startCursor, _includesBlobs) = (machine, view, startCursor, includesBlobs);

    /// <param name="machine">The store.</param>
    /// <param name="startCursor">Where the slice begins.</param>
    /// <param name="format">The active machine format. Blobs are hashed only from format 2 on, because older members hash only keys.</param>
    public static StoreSliceHasher Open(KeyValueStateMachine machine, ReadOnlyMemory<byte> startCursor, int format)
    {
        machine.ReaderGate.Enter();
        try
        {
            return new StoreSliceHasher(machine, machine.Store.BeginRead(), startCursor, format >= MachineFormat.Second);
        }
        catch
        {
            machine.ReaderGate.Leave();
            throw;
        }
    }

    public SliceDigest Compute()
    {
        SliceDigest digest = HashSlice();
        _machine.AttestationCursor.NextSliceStart = digest.Next.ToArray();
        return digest;
    }

    private SliceDigest HashSlice()
    {
        try
        {
            if (_startCursor.Span is [BlobCursorMarker, .. var afterBlobName])
                return HashBlobs(afterBlobName.ToArray());
            byte[] digest = _view.HashSlice(_startCursor.Span, SliceBytes, out byte[] nextCursor);
            return new SliceDigest(digest, nextCursor.Length == 0 && _includesBlobs ? [BlobCursorMarker] : nextCursor);
        }
        catch (InvariantViolationException violation)
        {
            throw new StorageCorruptException(MvccStore.FileName, 0, violation.Message);
        }
    }

    private SliceDigest HashBlobs(ReadOnlyMemory<byte> afterBlobName)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        AppendLengthPrefixed(hash, _startCursor.Span);
        for (long bytesLeft = SliceBytes; bytesLeft > 0;)
        {
            IReadOnlyList<NamedBlob> blobs = _view.ListBlobs([], afterBlobName.Span, BlobsPerPage);
            foreach (NamedBlob blob in blobs)
            {
                AppendLengthPrefixed(hash, blob.Name.Span);
                AppendLengthPrefixed(hash, blob.Value.Span);
                bytesLeft -= blob.Name.Length + blob.Value.Length;
            }
            if (blobs.Count < BlobsPerPage)
                return new SliceDigest(hash.GetHashAndReset(), default);
            afterBlobName = blobs[^1].Name;
        }
        byte[] nextCursor = [BlobCursorMarker, .. afterBlobName.Span];
        AppendLengthPrefixed(hash, nextCursor);
        return new SliceDigest(hash.GetHashAndReset(), nextCursor);
    }

    private static void AppendLengthPrefixed(IncrementalHash hash, ReadOnlySpan<byte> bytes)
    {
        Span<byte> lengthPrefix = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(lengthPrefix, bytes.Length);
        hash.AppendData(lengthPrefix);
        hash.AppendData(bytes);
    }

    public void Dispose()
    {
        _view.Dispose();
        _machine.ReaderGate.Leave();
    }
}

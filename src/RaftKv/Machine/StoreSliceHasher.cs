using System.Buffers.Binary;
using System.Security.Cryptography;
using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Node;
using RaftKv.Storage;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>A slice of the store as of one batch. While the slice is open, the store is neither replaced nor closed.</summary>
/// <remarks>
/// Slices cover the keys and their history (<see cref="MvccSliceHasher"/>), and then the blobs: leases, records and sessions. A
/// position among the blobs is the byte 3, followed by the name of the preceding blob. Each name and blob is hashed with a 4-byte little-endian
/// length prefix.
/// </remarks>
internal sealed class StoreSliceHasher : IMachineSlice
{
    public const long SliceBytes = 4 * 1024 * 1024;

    // At the default interval, these lookups take less CPU time than everything else that an idle member does.
    private const int LookupsPerInterval = 2048;

    // Limits how long a pass can take, whatever the history contains.
    private const int PauseIntervalsMax = 60;

    private const byte BlobCursorMarker = 3;
    private const int BlobsPerPage = 256;

    private readonly KeyValueStateMachine _machine;
    private readonly MvccReadTransaction _view;
    private readonly ReadOnlyMemory<byte> _startCursor;
    private readonly int _format;

    private StoreSliceHasher(KeyValueStateMachine machine, MvccReadTransaction view, ReadOnlyMemory<byte> startCursor, int format) =>
        (_machine, _view, _startCursor, _format) = (machine, view, startCursor, format);

    /// <param name="machine">The store.</param>
    /// <param name="startCursor">Where the slice begins.</param>
    /// <param name="format">The active machine format. Blobs are hashed only from format 2 on, because older members hash only keys.</param>
    public static StoreSliceHasher Open(KeyValueStateMachine machine, ReadOnlyMemory<byte> startCursor, int format)
    {
        machine.StoreFile.ReaderGate.Enter();
        try
        {
            return new StoreSliceHasher(machine, machine.Store.BeginRead(), startCursor, format);
        }
        catch
        {
            machine.StoreFile.ReaderGate.Leave();
            throw;
        }
    }

    public SliceDigest Compute()
    {
        _view.BeginBackgroundScan();
        SliceDigest digest = HashSlice();
        _machine.Integrity.AttestationCursor.NextSliceStart = digest.Next.ToArray();
        return digest;
    }

    private SliceDigest HashSlice()
    {
        try
        {
            if (_startCursor.Span is [BlobCursorMarker, .. var afterBlobName])
                return HashBlobs(afterBlobName.ToArray());
            byte[] digest = _view.HashSlice(_startCursor.Span, SliceBytes, out byte[] nextCursor, out HistoryScanCost cost);
            bool blobsFollow = nextCursor.Length == 0 && MachineFormat.HashesBlobs(_format);
            return new SliceDigest(digest, blobsFollow ? [BlobCursorMarker] : nextCursor) { Pause = PauseFor(cost) };
        }
        catch (InvariantViolationException violation)
        {
            throw new StorageCorruptException(MvccStore.FileName, 0, violation.Message);
        }
    }

    private SlicePause? PauseFor(HistoryScanCost cost)
    {
        int intervals = (int)Math.Min(cost.Lookups / LookupsPerInterval, PauseIntervalsMax);
        // The pass must outrun the writes, or it would never reach the end of the history and return to the current keys.
        long lastRevision = _view.Revision + (cost.Revisions / 2);
        // MaintenanceScheduler clears the alarm after a time that assumes one slice in each interval.
        return intervals <= 1 ? null : new SlicePause(
            intervals,
            () => _machine.RevisionSignal.Revision > lastRevision || _machine.Metadata.Alarms.Any(static alarm => alarm.Kind == AlarmKind.Corrupt));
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
                ReadOnlyMemory<byte> value = ComparedBytesOf(blob);
                AppendLengthPrefixed(hash, blob.Name.Span);
                AppendLengthPrefixed(hash, value.Span);
                bytesLeft -= blob.Name.Length + value.Length;
            }
            if (blobs.Count < BlobsPerPage)
                return new SliceDigest(hash.GetHashAndReset(), default);
            afterBlobName = blobs[^1].Name;
        }
        byte[] nextCursor = [BlobCursorMarker, .. afterBlobName.Span];
        AppendLengthPrefixed(hash, nextCursor);
        return new SliceDigest(hash.GetHashAndReset(), nextCursor);
    }

    // A block keeps the padding of an earlier format until it is written again, and that padding differs between members.
    private ReadOnlyMemory<byte> ComparedBytesOf(NamedBlob blob) =>
        !MachineFormat.PadsSessionBlocks(_format) && blob.Name.Span.StartsWith(BlobNames.SessionPrefix.Span)
            ? DeduplicationSession.TrimPadding(blob.Value)
            : blob.Value;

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
        _machine.StoreFile.ReaderGate.Leave();
    }
}

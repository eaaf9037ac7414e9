using System.Buffers.Binary;
using System.Security.Cryptography;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Computes the SHA-256 of a slice of a store. Slices cover the newest versions in key order, and then the history after the compacted revision in
/// revision order. Stores with the same history have the same hashes, regardless of page layout and sweep progress.
/// </summary>
/// <remarks>
/// A slice's start position is empty for the first slice. Otherwise it is one byte for the part (1 keys, 2 history), followed by the key, or by the
/// revision and order in big endian. Lengths and numbers are hashed as 8 bytes, little endian.
/// </remarks>
internal sealed class MvccSliceHasher : IDisposable
{
    private const byte KeysPhaseTag = 1;
    private const byte HistoryPhaseTag = 2;

    // The overhead per entry that counts toward the slice's size.
    private const int EntryOverheadBytes = 64;

    // The size of the input buffer. Most inputs are numbers, and a hash call for each would cost more than the hashing.
    private const int BufferBytes = 4096;

    private readonly VersionReader _versionReader;
    private readonly long _sliceBytesMax;
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly byte[] _buffer = GC.AllocateUninitializedArray<byte>(BufferBytes);
    private int _bufferedBytes;
    private byte[] _valueBuffer = [];
    private long _sliceBytesLeft;

    public MvccSliceHasher(VersionReader versionReader, long bytesMax) => (_versionReader, _sliceBytesMax) = (versionReader, bytesMax);

    public HistoryScanCost HistoryCost { get; private set; }

    /// <summary>Hashes one slice.</summary>
    /// <param name="startPosition">The slice's start. An empty or unrecognized value means the start of the store.</param>
    /// <param name="nextPosition">The start of the next slice, or empty after the last slice.</param>
    public byte[] Compute(ReadOnlySpan<byte> startPosition, out byte[] nextPosition)
    {
        AppendNumber(_versionReader.Revision);
        AppendNumber(_versionReader.CompactedRevision);
        AppendBytes(startPosition);
        _sliceBytesLeft = Math.Max(1, _sliceBytesMax);
        bool startsInHistory = startPosition.Length == 1 + HistoryKeyCodec.RevisionSuffixBytes && startPosition[0] == HistoryPhaseTag;
        ReadOnlySpan<byte> startKey = startPosition.Length > 0 && startPosition[0] == KeysPhaseTag ? startPosition[1..] : default;
        byte[]? nextPositionInKeys = startsInHistory ? null : HashKeys(startKey);
        nextPosition = nextPositionInKeys ?? HashHistory(startsInHistory ? startPosition[1..] : default) ?? [];
        AppendBytes(nextPosition);
        FlushBuffer();
        return _hash.GetHashAndReset();
    }

    public void Dispose() => _hash.Dispose();

    // Hashes keys. Returns the start of the next slice, or null after the last key.
    private byte[]? HashKeys(ReadOnlySpan<byte> startKey)
    {
        RangeAtRevisionCursor newestVersions = _versionReader.CreateRangeCursor(
            new KeyInterval(startKey.ToArray(), new byte[1]), _versionReader.Revision);
        while (newestVersions.MoveNext())
        {
            _versionReader.PageReader.Pin();
            if (_sliceBytesLeft <= 0)
                return [KeysPhaseTag, .. newestVersions.Key];
            AppendBytes(newestVersions.Key);
            AppendVersion(newestVersions.Record);
        }
        return null;
    }

    // Hashes changes. Returns the start of the next slice, or null after the last change. It skips compacted changes, because each member removes
    // them at its own pace.
    private byte[]? HashHistory(ReadOnlySpan<byte> startRevisionKey)
    {
        (long Revision, int SubRevision) position = (_versionReader.CompactedRevision + 1, 0);
        if (!startRevisionKey.IsEmpty && HistoryKeyCodec.ReadRevisionSuffix(startRevisionKey).CompareTo(position) > 0)
            position = HistoryKeyCodec.ReadRevisionSuffix(startRevisionKey);
        var changeCursor = new ChangeCursor(_versionReader);
        for (bool hasChange = changeCursor.SeekAtLeast(position.Revision, position.SubRevision); hasChange; hasChange = changeCursor.MoveNext())
        {
            if (_sliceBytesLeft <= 0)
            {
                var nextPosition = new byte[1 + HistoryKeyCodec.RevisionSuffixBytes];
                nextPosition[0] = HistoryPhaseTag;
                HistoryKeyCodec.WriteRevisionSuffix(nextPosition.AsSpan(1), changeCursor.Revision, changeCursor.SubRevision);
                return nextPosition;
            }
            HistoryCost = new HistoryScanCost(changeCursor.LookupCount, changeCursor.Revision - position.Revision + 1);
            AppendNumber(changeCursor.Revision);
            AppendNumber(changeCursor.SubRevision);
            AppendNumber((long)changeCursor.Kind);
            AppendBytes(changeCursor.Key);
            // The newest version is among the keys, and was hashed there.
            if (!changeCursor.IsNewestVersionOfKey)
                AppendVersion(changeCursor.Version);
        }
        return null;
    }

    private void AppendVersion(in VersionRecord record)
    {
        AppendNumber(record.ModRevision);
        AppendNumber(record.SubRevision);
        AppendNumber(record.CreateRevision);
        AppendNumber(record.Version);
        AppendNumber(record.LeaseId);
        if (!record.IsValueOverflow)
        {
            AppendBytes(record.Value);
            return;
        }
        int length = checked((int)record.ValueLength);
        ScratchBuffer.EnsureCapacity(ref _valueBuffer, length);
        record.CopyValue(_versionReader.PageReader, _versionReader.Trees, _valueBuffer.AsSpan(0, length));
        AppendBytes(_valueBuffer.AsSpan(0, length));
    }

    private void AppendBytes(ReadOnlySpan<byte> bytes)
    {
        AppendNumber(bytes.Length);
        _sliceBytesLeft -= bytes.Length + EntryOverheadBytes / 2;
        if (bytes.Length > BufferBytes - _bufferedBytes)
            FlushBuffer();
        if (bytes.Length > BufferBytes)
        {
            _hash.AppendData(bytes);
            return;
        }
        bytes.CopyTo(_buffer.AsSpan(_bufferedBytes));
        _bufferedBytes += bytes.Length;
    }

    private void AppendNumber(long number)
    {
        if (_bufferedBytes > BufferBytes - sizeof(long))
            FlushBuffer();
        BinaryPrimitives.WriteInt64LittleEndian(_buffer.AsSpan(_bufferedBytes), number);
        _bufferedBytes += sizeof(long);
    }

    private void FlushBuffer()
    {
        _hash.AppendData(_buffer, 0, _bufferedBytes);
        _bufferedBytes = 0;
    }
}

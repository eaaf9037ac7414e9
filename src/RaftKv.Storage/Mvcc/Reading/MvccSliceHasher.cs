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

    private readonly VersionReader _versions;
    private readonly long _sliceBytesMax;
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly byte[] _buffer = GC.AllocateUninitializedArray<byte>(BufferBytes);
    private int _bufferedBytes;
    private byte[] _valueBuffer = [];
    private long _sliceBytesLeft;

    public MvccSliceHasher(VersionReader versions, long bytesMax) => (_versions, _sliceBytesMax) = (versions, bytesMax);

    /// <summary>Hashes one slice.</summary>
    /// <param name="from">The slice's start. An empty or unrecognized value means the start of the store.</param>
    /// <param name="nextPosition">The start of the next slice, or empty after the last slice.</param>
    public byte[] Compute(ReadOnlySpan<byte> from, out byte[] nextPosition)
    {
        Append(_versions.Revision);
        Append(_versions.CompactedRevision);
        AppendBytes(from);
        _sliceBytesLeft = Math.Max(1, _sliceBytesMax);
        bool isHistory = from.Length == 1 + HistoryKeyCodec.RevisionSuffixBytes && from[0] == HistoryPhaseTag;
        ReadOnlySpan<byte> key = from.Length > 0 && from[0] == KeysPhaseTag ? from[1..] : default;
        byte[]? nextKey = isHistory ? null : HashKeys(key);
        nextPosition = nextKey ?? HashHistory(isHistory ? from[1..] : default) ?? [];
        AppendBytes(nextPosition);
        FlushBuffer();
        return _hash.GetHashAndReset();
    }

    public void Dispose() => _hash.Dispose();

    // Hashes keys. Returns the start of the next slice, or null after the last key.
    private byte[]? HashKeys(ReadOnlySpan<byte> from)
    {
        RangeAtRevisionCursor newestVersions = _versions.Scan(new KeyInterval(from.ToArray(), new byte[1]), _versions.Revision);
        while (newestVersions.MoveNext())
        {
            _versions.Reader.Pin();
            if (_sliceBytesLeft <= 0)
                return [KeysPhaseTag, .. newestVersions.Key];
            AppendBytes(newestVersions.Key);
            AppendVersion(newestVersions.Record);
        }
        return null;
    }

    // Hashes changes. Returns the start of the next slice, or null after the last change. It skips compacted changes, because each member removes
    // them at its own pace.
    private byte[]? HashHistory(ReadOnlySpan<byte> from)
    {
        (long Revision, int SubRevision) position = (_versions.CompactedRevision + 1, 0);
        if (!from.IsEmpty && HistoryKeyCodec.ReadRevisionSuffix(from).CompareTo(position) > 0)
            position = HistoryKeyCodec.ReadRevisionSuffix(from);
        var changes = new ChangeCursor(_versions);
        for (bool hasChange = changes.SeekAtLeast(position.Revision, position.SubRevision); hasChange; hasChange = changes.MoveNext())
        {
            if (_sliceBytesLeft <= 0)
            {
                var nextPosition = new byte[1 + HistoryKeyCodec.RevisionSuffixBytes];
                nextPosition[0] = HistoryPhaseTag;
                HistoryKeyCodec.WriteRevisionSuffix(nextPosition.AsSpan(1), changes.Revision, changes.SubRevision);
                return nextPosition;
            }
            Append(changes.Revision);
            Append(changes.SubRevision);
            Append((long)changes.Kind);
            AppendBytes(changes.Key);
            // The newest version is among the keys, and was hashed there.
            if (!changes.IsNewestVersionOfKey)
                AppendVersion(changes.Version);
        }
        return null;
    }

    private void AppendVersion(in VersionRecord record)
    {
        Append(record.ModRevision);
        Append(record.SubRevision);
        Append(record.CreateRevision);
        Append(record.Version);
        Append(record.LeaseId);
        if (!record.IsValueOverflow)
        {
            AppendBytes(record.Value);
            return;
        }
        int length = checked((int)record.ValueLength);
        ScratchBuffer.EnsureCapacity(ref _valueBuffer, length);
        record.CopyValue(_versions.Reader, _versions.Trees, _valueBuffer.AsSpan(0, length));
        AppendBytes(_valueBuffer.AsSpan(0, length));
    }

    private void AppendBytes(ReadOnlySpan<byte> bytes)
    {
        Append(bytes.Length);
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

    private void Append(long number)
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

using System.Buffers.Binary;
using System.Numerics;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>etcd's HashKV: CRC-32C over "key" and the records of the history in order, as etcd would store them.</summary>
/// <remarks>
/// Records are checksummed in storage order, because looking them up in revision order would read a page for each.
/// If their checksums do not fit in memory, one more pass sorts the rest in a temporary file. Without room for that file, each further pass takes as
/// many as fit.
/// </remarks>
internal sealed class EtcdHashKvCalculator(TreeStore store, VersionReader versionReader, long memoryBytesMax)
{
    private const int EtcdKeyBytesMax = 18;
    private const int RecordsPerPassMin = 16;
    private const int RecordsPerPassMax = 8 << 20;

    // A checksum entry has 24 bytes, and the growing list leaves the same amount as garbage.
    private const int MemoryBytesPerRecord = 48;

    private readonly OrderedChecksumCombiner _combiner = new(
        1L << BitOperations.Log2((ulong)Math.Clamp(memoryBytesMax / MemoryBytesPerRecord, RecordsPerPassMin, RecordsPerPassMax)));
    private readonly byte[] _etcdKey = new byte[EtcdKeyBytesMax];
    private byte[] _etcdValue = new byte[4096];
    private ExternalChecksumCombiner? _externalCombiner;

    /// <summary>The values to exclude from the hash.</summary>
    public TransientValueMatcher? TransientMatcher { get; init; }

    /// <summary>Called for each record that a pass handles.</summary>
    public Action? OnProgress { get; init; }

    public RevisionStatus TryCompute(long revision, out uint hash)
    {
        hash = 0;
        long lastRevision = revision <= 0 ? versionReader.Revision : revision;
        RevisionStatus status = versionReader.StatusOf(lastRevision);
        if (status != RevisionStatus.Ok)
            return status;
        // Of the compacted versions, hash those that were still current at the requested revision. If no key existed then, etcd hashes what its
        // compaction left. Do the same, whether or not the sweep has run here.
        bool hasAnyKey = versionReader.CreateRangeCursor(new KeyInterval(default, new byte[1]), lastRevision).MoveNext();
        hash = Crc32C.Compute("key"u8);
        Walk();
        for (bool mayUseFile = true; _combiner.AppendPassToChecksum(ref hash); mayUseFile = false)
        {
            if (mayUseFile && TryAppendRestWithFile(Walk, ref hash))
                break;
            Walk();
        }
        return RevisionStatus.Ok;

        void Walk() => new StorageOrderVersionWalker(versionReader).Walk(
            hasAnyKey ? lastRevision : versionReader.CompactedRevision, lastRevision, AddVersionChecksum);
    }

    private bool TryAppendRestWithFile(Action walk, ref uint hash)
    {
        // A long pin would make the writer wait for memory.
        versionReader.PageReader.Unpin();
        using Lock.Scope fileScope = Uninterruptible.Enter(store.HashFileLock);
        versionReader.PageReader.Pin();
        // The file is smaller than the store, and must not take the room that writes need.
        if (store.Directory.MeasureFreeBytes() < store.File.OffsetOf(store.FreeList.PageCount))
            return false;
        using ExternalChecksumCombiner externalCombiner = new(store.Directory, memoryBytesMax);
        _externalCombiner = externalCombiner;
        try
        {
            walk();
            versionReader.PageReader.Unpin();
            hash = externalCombiner.AppendToChecksum(hash, OnProgress);
            return true;
        }
        catch (StorageException failure) when (failure is StorageFullException or StorageIoException)
        {
            // The directory may be read-only. If the error came from the store's own file, the next pass reports it.
            return false;
        }
        finally
        {
            versionReader.PageReader.Pin();
            _externalCombiner = null;
        }
    }

    private void AddVersionChecksum(ReadOnlySpan<byte> key, in VersionRecord version)
    {
        OnProgress?.Invoke();
        // Skip records outside this pass, so that each value is read about once instead of in every pass.
        if (!_combiner.IsInCurrentPass(version.Position))
            return;
        BinaryPrimitives.WriteInt64BigEndian(_etcdKey, version.ModRevision);
        _etcdKey[8] = (byte)'_';
        BinaryPrimitives.WriteInt64BigEndian(_etcdKey.AsSpan(9), version.SubRevision);
        _etcdKey[17] = (byte)'t';
        ReadOnlySpan<byte> etcdKey = _etcdKey.AsSpan(0, version.IsDeletion ? 18 : 17);
        int length = 0;
        if (version.IsDeletion)
            WriteBytesField(ref length, 1, key);
        else
            WriteVersion(ref length, key, version);
        uint checksum = Crc32C.Compute(Crc32C.Compute(etcdKey), _etcdValue.AsSpan(0, length));
        if (_externalCombiner is null)
            _combiner.Add(version.Position, etcdKey.Length + length, checksum);
        else
            _externalCombiner.Add(version.Position, etcdKey.Length + length, checksum);
    }

    private void WriteVersion(ref int length, ReadOnlySpan<byte> key, in VersionRecord record)
    {
        WriteBytesField(ref length, 1, key);
        WriteNumberField(ref length, 2, record.CreateRevision);
        WriteNumberField(ref length, 3, record.ModRevision);
        WriteNumberField(ref length, 4, record.Version);
        int valueLength = checked((int)record.ValueLength);
        if (valueLength > 0)
        {
            int startOffset = length;
            EnsureValueCapacity(length + valueLength + 16);
            _etcdValue[length++] = 5 << 3 | 2;
            WriteVarint(ref length, (ulong)valueLength);
            Span<byte> value = _etcdValue.AsSpan(length, valueLength);
            record.CopyValue(versionReader.PageReader, versionReader.Trees, value);
            length = TransientMatcher?.IsTransient(key, value) == true ? startOffset : length + valueLength;
        }
        WriteNumberField(ref length, 6, record.LeaseId);
    }

    private void WriteBytesField(ref int length, int fieldNumber, ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty)
            return;
        EnsureValueCapacity(length + bytes.Length + 16);
        _etcdValue[length++] = (byte)(fieldNumber << 3 | 2);
        WriteVarint(ref length, (ulong)bytes.Length);
        bytes.CopyTo(_etcdValue.AsSpan(length));
        length += bytes.Length;
    }

    private void WriteNumberField(ref int length, int fieldNumber, long number)
    {
        if (number == 0)
            return;
        EnsureValueCapacity(length + 16);
        _etcdValue[length++] = (byte)(fieldNumber << 3);
        WriteVarint(ref length, (ulong)number);
    }

    private void WriteVarint(ref int length, ulong number) => length += Varints.Write(_etcdValue.AsSpan(length), number);

    private void EnsureValueCapacity(int bytes)
    {
        if (_etcdValue.Length < bytes)
            Array.Resize(ref _etcdValue, Math.Max(bytes, 2 * _etcdValue.Length));
    }
}

using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Local;

/// <summary>Proves that a log, damaged or not, has every commit after a checkpoint.</summary>
/// <remarks>
/// A local store never replaces an entry, so each entry and each segment start tells how far the log had come. Damage before such a record hides no
/// later commit. Damage after the last such record is harmless only if every entry that it can hide is in the checkpoint.
/// </remarks>
internal sealed class LocalLogVerifier
{
    private const long Unknown = long.MaxValue / 2;

    // Every commit up to this index is in the checkpoint, or intact in the log.
    private long _intactIndex;

    // No entry so far, readable or not, has a greater index.
    private long _indexMax;

    // Whether a record has shown how far the log had come. Until then, a hidden entry can have any index.
    private bool _hasPosition;

    /// <summary>Reads a log without changing it, and verifies it.</summary>
    /// <inheritdoc cref="Verify"/>
    public static long ReadAndVerify(IStorageDirectory directory, LocalCheckpoint checkpoint, out List<WalDamage> harmlessDamage)
    {
        using LogRecoveryReader log = new(directory, readsAhead: false);
        if (log.IsNewLog)
            throw LocalDirectory.MissingLog();
        log.ReadAndReplaySegments(progress: null);
        harmlessDamage = log.Damage;
        return Verify(log, checkpoint);
    }

    /// <returns>The number of commits after the checkpoint.</returns>
    /// <exception cref="StorageCorruptException">The log does not belong to the checkpoint, or a commit may be missing.</exception>
    public static long Verify(LogRecoveryReader log, LocalCheckpoint checkpoint)
    {
        if (log.Segments[^1].Header.LogIdentity != checkpoint.LogIdentity)
            throw new StorageCorruptException(MvccStore.FileName, 0, "the file and the log belong to different stores");
        LocalLogVerifier proof = new() { _intactIndex = checkpoint.Index, _hasPosition = log.OldestNeededSegment == 1 };
        proof.ReadSegments(log);
        if (proof._indexMax > proof._intactIndex && log.Damage is [.., var damage])
            throw new StorageCorruptException(damage.File, damage.Offset, $"{damage.What}, and commit {proof._intactIndex + 1} may be lost");
        WalGroupIndex? group = log.Groups.GetValueOrDefault(LocalDirectory.LogGroup);
        (long first, long last) = (group?.FirstIndex ?? 1, group?.LastIndex ?? 0);
        // Damage to the last write looks like a torn write, although the checkpoint has its commits.
        long tornEntriesMax = (log.TornTail?.Bytes ?? 0) / WalRecordHeader.SizeBytes;
        if (first > checkpoint.Index + 1 || proof._indexMax > proof._intactIndex || proof._indexMax + tornEntriesMax < checkpoint.Index)
        {
            throw new StorageCorruptException(
                MvccStore.FileName, 0, $"the file ends with commit {checkpoint.Index}, but the log has commits {first} to {last}");
        }
        return proof._intactIndex - checkpoint.Index;
    }

    // Returns the most entries that a range without a valid header can hide.
    private static long CountHiddenEntriesMax(WalSegment segment, DamagedRange range, ScannedRecord? next)
    {
        long payloadBytes = range.EndOffset - range.Offset - WalRecordHeader.SizeBytes;
        if (payloadBytes == 0)
            return 0;
        if (payloadBytes < 0 || next?.Offset != range.EndOffset)
            return Unknown;
        Span<byte> start = stackalloc byte[WalRecordHeader.SizeBytes + LocalDirectory.Magic.Length];
        new BadSectorTolerantReader(segment.File).Read(range.Offset, start);
        if (payloadBytes == LocalDirectory.Magic.Length && start.EndsWith(LocalDirectory.Magic))
            return 0;
        // The range is a single record if the next record links to its header, whose checksum or whose other fields are still intact.
        uint link = next.Value.Header.PreviousHeaderChecksum;
        return link == WalRecordHeader.DecodeUnchecked(start).HeaderChecksum
            || link == WalRecordHeader.WriteChecksum(start, segment.Header.ChecksumSeed, range.Offset) ? 1 : Unknown;
    }

    private void ReadSegments(LogRecoveryReader log)
    {
        long? expectedSequence = log.OldestNeededSegment;
        foreach ((WalSegment segment, SegmentScanResult scan) in log.Segments.Zip(log.SegmentScanResults))
        {
            if (segment.Header.Sequence != expectedSequence)
                _indexMax = Unknown;
            expectedSequence = scan.IsSealed ? segment.Header.Sequence + 1 : null;
            int next = 0;
            foreach (DamagedRange range in scan.DamagedRanges)
            {
                while (next < range.PrecedingRecordCount)
                    ReadRecord(scan.Records[next++].Header, isIntact: true);
                if (range.IntactHeader is { } header)
                    ReadRecord(header, isIntact: false);
                else if (CountHiddenEntriesMax(segment, range, next < scan.Records.Count ? scan.Records[next] : null) is > 0 and var count)
                    _indexMax = _hasPosition ? Math.Min(_indexMax + count, Unknown) : Unknown;
            }
            while (next < scan.Records.Count)
                ReadRecord(scan.Records[next++].Header, isIntact: true);
        }
    }

    private void ReadRecord(in WalRecordHeader header, bool isIntact)
    {
        if (header.Type == WalRecordType.Entry && isIntact && header.Index == _intactIndex + 1)
            _intactIndex++;
        if (header.Type is WalRecordType.Entry or WalRecordType.GroupStart)
            (_indexMax, _hasPosition) = (header.Type == WalRecordType.Entry ? header.Index : header.Tag, true);
        else if (header.Type == WalRecordType.Release)
            _indexMax = Math.Max(_indexMax, header.Index);
    }
}

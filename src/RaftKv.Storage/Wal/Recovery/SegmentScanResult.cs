namespace RaftKv.Storage.Wal;

/// <summary>An intact record. Only state records keep their payload, because recovery needs no others.</summary>
internal readonly record struct ScannedRecord(long Offset, WalRecordHeader Header, byte[]? Payload);

/// <summary>A range of a segment whose records are damaged.</summary>
/// <param name="Offset">The first byte.</param>
/// <param name="EndOffset">The offset of the next intact record, or the end of the file.</param>
/// <param name="IntactHeader">The record's header, if only its payload is damaged.</param>
/// <param name="PrecedingRecordCount">The number of intact records before the range.</param>
internal readonly record struct DamagedRange(long Offset, long EndOffset, WalRecordHeader? IntactHeader, int PrecedingRecordCount);

/// <summary>What is in one segment file.</summary>
internal sealed class SegmentScanResult
{
    /// <summary>The records of whole batches, in order.</summary>
    public required List<ScannedRecord> Records { get; init; }

    /// <summary>The damaged ranges that are followed by acknowledged records, in order.</summary>
    public required List<DamagedRange> DamagedRanges { get; init; }

    /// <summary>Where the next record goes.</summary>
    public required long NextRecordOffset { get; init; }

    /// <summary>The header checksum of the last record, damaged or not; the seed when there is none.</summary>
    public required uint LastHeaderChecksum { get; init; }

    /// <summary>The end of the bytes that could be mistaken for records of an unfinished write.</summary>
    public required long TornWriteEnd { get; init; }

    /// <summary>Whether a write was cut short after <see cref="NextRecordOffset"/>.</summary>
    public required bool HasTornWrite { get; init; }

    /// <summary>
    /// Whether a read error occurred at <see cref="NextRecordOffset"/> or where the last incomplete batch ends. The unreadable bytes may hold a
    /// durable record.
    /// </summary>
    public required bool HasUnreadableEnd { get; init; }

    /// <summary>Whether the segment was ever written to, even if none of its records is intact.</summary>
    public bool WasWrittenTo => Records.Count > 0 || DamagedRanges.Count > 0;

    /// <summary>Whether the segment's start block is intact. It lists all groups, so any other group had no earlier records.</summary>
    public bool HasIntactStartRecords
    {
        get
        {
            int firstBatchEnd = Records.FindIndex(record => record.Header.EndsBatch);
            return firstBatchEnd >= 0 && Records[0].Header.Type == WalRecordType.SegmentStart
                && DamagedRanges.TrueForAll(range => range.PrecedingRecordCount > firstBatchEnd);
        }
    }

    public bool IsSealed => Records.Count > 0 && Records[^1].Header.Type == WalRecordType.Seal;

    /// <summary>The oldest segment needed, according to the latest record that specifies it. 0 if no record does.</summary>
    public long OldestNeededSegment
    {
        get
        {
            for (int i = Records.Count - 1; i >= 0; i--)
            {
                if (Records[i].Header.Type is WalRecordType.Oldest or WalRecordType.SegmentStart)
                    return Records[i].Header.Index;
            }

            return 0;
        }
    }
}

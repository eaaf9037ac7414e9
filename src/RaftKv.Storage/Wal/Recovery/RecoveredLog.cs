namespace RaftKv.Storage.Wal;

/// <summary>The state of a log as recovered from its files.</summary>
internal sealed class RecoveredLog
{
    public required long LogIdentity { get; init; }

    /// <summary>The segments that the log still needs, in order. New records are appended to the last one.</summary>
    public required List<WalSegment> Segments { get; init; }

    public required SortedList<long, WalGroupIndex> Groups { get; init; }

    public required SegmentFileManager FileManager { get; init; }

    /// <summary>The sequence number of the oldest segment that the log still needs.</summary>
    public required long OldestNeededSegment { get; init; }

    /// <summary>Where the next record goes in the last segment.</summary>
    public required long NextRecordOffset { get; init; }

    /// <summary>The header checksum of the last record.</summary>
    public required uint LastHeaderChecksum { get; init; }

    /// <summary>Where leftovers of an unfinished write end; they are zeroed before anything is appended.</summary>
    public required long TornWriteEnd { get; init; }

    /// <summary>Whether the last segment's start records have been written.</summary>
    public required bool HasSegmentStartRecords { get; init; }

    /// <summary>Whether the last segment's start records are damaged, so that the groups' states may exist only in earlier segments.</summary>
    public bool HasDamagedStartRecords { get; init; }

    /// <summary>The header checksum of the seal of the segment before the last.</summary>
    public required uint PreviousSegmentSealChecksum { get; init; }

    public required WalRecoveryReport Report { get; init; }
}

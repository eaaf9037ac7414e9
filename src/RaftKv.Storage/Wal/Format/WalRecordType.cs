namespace RaftKv.Storage.Wal;

/// <summary>The type of a record. The values are part of the file format.</summary>
internal enum WalRecordType : byte
{
    /// <summary>No record: the bytes after the end of the log.</summary>
    None = 0,

    /// <summary>An entry of a group. Replaces the entries of the group from its index on.</summary>
    Entry = 1,

    /// <summary>A group's state blob. Replaces the one before.</summary>
    State = 2,

    /// <summary>A group's entries up to the index are no longer needed.</summary>
    Release = 3,

    /// <summary>Segments with a sequence number below the record's index are no longer needed.</summary>
    Oldest = 4,

    /// <summary>The first record of a segment. Index: the oldest segment needed. Tag: the header checksum of the previous segment's seal.</summary>
    SegmentStart = 5,

    /// <summary>A group's state at the start of a segment. Index: the last released index. Tag: the last index. Payload: the state blob.</summary>
    GroupStart = 6,

    /// <summary>The last record of a segment, written after the next segment exists. Index: the next segment's sequence number.</summary>
    Seal = 7,

    /// <summary>Shows that all earlier records were durable. Written when the log is closed.</summary>
    Mark = 8,

    /// <summary>A new copy of an entry that was lost to damage. It replaces only that entry.</summary>
    Repair = 9,
}

/// <summary>The flags of a record. The values are part of the file format.</summary>
[Flags]
internal enum WalRecordFlags : byte
{
    None = 0,

    /// <summary>The last record of a batch. A batch without it is incomplete.</summary>
    EndOfBatch = 1,

    /// <summary>The payload is one LZ4 block; the header has its length before compression.</summary>
    Compressed = 2,
}

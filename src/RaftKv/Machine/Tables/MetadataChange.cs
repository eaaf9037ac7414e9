namespace RaftKv.Machine;

/// <summary>The kind of a <see cref="MetadataChange"/>. The numbers are stored in backups.</summary>
internal enum MetadataChangeKind : byte
{
    MetadataRecordWritten = 1,
    MetadataRecordDeleted = 2,

    /// <summary>A lease was granted, or its stored deadline was extended.</summary>
    LeaseGrantedOrExtended = 3,
    LeaseEnded = 4,

    /// <summary>A key was put with an empty value, which the history cannot distinguish from a dropped value.</summary>
    EmptyValueWritten = 5,
}

/// <summary>A change that the history of keys does not show.</summary>
/// <param name="Kind">What happened.</param>
/// <param name="Revision">The store's revision after the command that made the change.</param>
internal readonly record struct MetadataChange(MetadataChangeKind Kind, long Revision)
{
    /// <summary>The name of the record, or the key.</summary>
    public byte[] RecordNameOrKey { get; init; } = [];

    public byte[] Value { get; init; } = [];

    public long LeaseId { get; init; }

    /// <summary>A lease's time to live, in milliseconds.</summary>
    public long TimeToLiveMillis { get; init; }
}

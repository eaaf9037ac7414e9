namespace RaftKv.Records;

/// <summary>A write or a deletion of one record.</summary>
public sealed class RecordChange
{
    /// <summary>The record's name: 1 to <see cref="StoreRecords.NameBytesMax"/> bytes in UTF-8.</summary>
    public required string Name { get; init; }

    /// <summary>The new value. It may be empty.</summary>
    public ReadOnlyMemory<byte> Value { get; init; }

    /// <summary>Whether to delete the record, if it exists.</summary>
    /// <value>Default false.</value>
    public bool IsDeletion { get; init; }

    /// <summary>The version that the record must currently have (<see cref="StoreRecord.Version"/>).</summary>
    /// <value>Default null, for no condition. 0 requires that the record does not exist.</value>
    public long? Version { get; init; }
}

namespace RaftKv.Records;

/// <summary>A record as it was read.</summary>
public sealed class StoreRecord
{
    /// <summary>The record's name.</summary>
    public required string Name { get; init; }

    /// <summary>The record's value.</summary>
    public required ReadOnlyMemory<byte> Value { get; init; }

    /// <summary>The record's version. It changes with every write, and is never reused.</summary>
    public required long Version { get; init; }
}

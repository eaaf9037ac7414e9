using RaftKv.Commands;

namespace RaftKv.Objects;

/// <summary>Identifies and describes the current snapshot of an object.</summary>
internal sealed record SnapshotHeader
{
    /// <summary>The revision of the checkpoint at which the state was serialized.</summary>
    public required long Revision { get; init; }

    /// <summary>The number of entries up to and including that checkpoint.</summary>
    public required long Count { get; init; }

    /// <summary>The length of the state.</summary>
    public required int Length { get; init; }

    /// <summary>SHA-256 of the state.</summary>
    public required ReadOnlyMemory<byte> Hash { get; init; }

    /// <summary>The state's <see cref="IVersionedState.Version"/>.</summary>
    public int Version { get; init; }

    /// <summary>Whether the chunks hold the state compressed by Deflate.</summary>
    public bool IsCompressed { get; init; }

    /// <summary>The revision at which the header was stored.</summary>
    public long StoredAt { get; private init; }

    /// <exception cref="InvalidDataException">The value is not a snapshot header.</exception>
    public static SnapshotHeader Read(KeyValue pair)
    {
        FieldReader reader = ObjectValue.Open(pair);
        SnapshotHeader header = new()
        {
            Revision = reader.Fixed(), Count = reader.Fixed(), Length = (int)reader.Varint(Array.MaxLength), Hash = reader.Bytes(),
            StoredAt = pair.ModRevision,
        };
        if (reader.Format == ObjectValue.SecondFormat)
            header = header with { Version = (int)reader.Varint(int.MaxValue), IsCompressed = reader.Flag() };
        return reader.Complete ? header : throw ObjectValue.UnknownFormatError(pair.Key);
    }

    public ReadOnlyMemory<byte> Write(ReadOnlySpan<byte> key) => ObjectValue.Write(key, isTransient: false, WriteBody, IsSecondFormat);

    private bool IsSecondFormat => Version > 0 || IsCompressed;

    private void WriteBody(FieldWriter writer)
    {
        writer.Fixed(Revision);
        writer.Fixed(Count);
        writer.Varint(Length);
        writer.Bytes(Hash.Span);
        if (!IsSecondFormat)
            return;
        writer.Varint(Version);
        writer.Flag(IsCompressed);
    }
}

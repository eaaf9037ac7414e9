using RaftKv.Commands;

namespace RaftKv.Objects;

/// <summary>Identifies and describes the current snapshot of an object.</summary>
internal sealed record SnapshotHeader
{
    /// <summary>The revision of the checkpoint at which the state was serialized.</summary>
    public required long Revision { get; init; }

    /// <summary>The number of entries up to and including that checkpoint.</summary>
    public required long EntryCount { get; init; }

    /// <summary>The length of the state.</summary>
    public required int Length { get; init; }

    /// <summary>SHA-256 of the state.</summary>
    public required ReadOnlyMemory<byte> Hash { get; init; }

    /// <summary>The state's <see cref="IVersionedState.Version"/>.</summary>
    public int Version { get; init; }

    /// <summary>Whether the chunks hold the state compressed by Deflate.</summary>
    public bool IsCompressed { get; init; }

    /// <summary>The revision at which the header was stored.</summary>
    public long StoredAtRevision { get; private init; }

    /// <exception cref="InvalidDataException">The value is not a snapshot header.</exception>
    public static SnapshotHeader Read(KeyValue pair)
    {
        FieldReader reader = ObjectValueEnvelope.OpenBodyReader(pair);
        SnapshotHeader header = new()
        {
            Revision = reader.ReadInt64(), EntryCount = reader.ReadInt64(), Length = (int)reader.ReadVarint(Array.MaxLength),
            Hash = reader.ReadBytes(),
            StoredAtRevision = pair.ModRevision,
        };
        if (reader.Format == ObjectValueEnvelope.SecondFormat)
            header = header with { Version = (int)reader.ReadVarint(int.MaxValue), IsCompressed = reader.ReadFlag() };
        return reader.IsFullyRead ? header : throw ObjectValueEnvelope.UnknownFormatError(pair.Key);
    }

    public ReadOnlyMemory<byte> Write(ReadOnlySpan<byte> key) => ObjectValueEnvelope.Write(key, isTransient: false, WriteBody, IsSecondFormat);

    private bool IsSecondFormat => Version > 0 || IsCompressed;

    private void WriteBody(FieldWriter writer)
    {
        writer.WriteInt64(Revision);
        writer.WriteInt64(EntryCount);
        writer.WriteVarint(Length);
        writer.WriteBytes(Hash.Span);
        if (!IsSecondFormat)
            return;
        writer.WriteVarint(Version);
        writer.WriteFlag(IsCompressed);
    }
}

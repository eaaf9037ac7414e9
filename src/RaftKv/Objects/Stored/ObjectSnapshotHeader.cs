using RaftKv.Commands;

namespace RaftKv.Objects;

/// <summary>Identifies and describes the current snapshot of an object.</summary>
internal sealed record ObjectSnapshotHeader
{
    /// <summary>The revision of the checkpoint at which the state was serialized.</summary>
    public required long CheckpointRevision { get; init; }

    /// <summary>The number of entries up to and including that checkpoint.</summary>
    public required long EntryCount { get; init; }

    /// <summary>The length of the state.</summary>
    public required int StateLength { get; init; }

    /// <summary>SHA-256 of the state.</summary>
    public required ReadOnlyMemory<byte> StateHash { get; init; }

    /// <summary>The state's <see cref="IVersionedState.Version"/>.</summary>
    public int StateVersion { get; init; }

    /// <summary>Whether the chunks hold the state compressed by Deflate.</summary>
    public bool IsCompressed { get; init; }

    /// <summary>The revision at which the header was stored.</summary>
    public long StoredAtRevision { get; private init; }

    /// <exception cref="InvalidDataException">The value is not a snapshot header.</exception>
    public static ObjectSnapshotHeader Decode(KeyValue pair)
    {
        FieldReader reader = ObjectValueEnvelope.OpenBodyReader(pair);
        ObjectSnapshotHeader header = new()
        {
            CheckpointRevision = reader.ReadInt64(), EntryCount = reader.ReadInt64(), StateLength = (int)reader.ReadVarint(Array.MaxLength),
            StateHash = reader.ReadBytes(),
            StoredAtRevision = pair.ModRevision,
        };
        if (reader.FormatVersion == ObjectValueEnvelope.SecondFormat)
            header = header with { StateVersion = (int)reader.ReadVarint(int.MaxValue), IsCompressed = reader.ReadFlag() };
        return reader.IsFullyRead ? header : throw ObjectValueEnvelope.UnknownFormatError(pair.Key);
    }

    public ReadOnlyMemory<byte> Encode(ReadOnlySpan<byte> key) => ObjectValueEnvelope.Encode(key, isTransient: false, WriteBody, NeedsSecondFormat);

    private bool NeedsSecondFormat => StateVersion > 0 || IsCompressed;

    private void WriteBody(FieldWriter writer)
    {
        writer.WriteInt64(CheckpointRevision);
        writer.WriteInt64(EntryCount);
        writer.WriteVarint(StateLength);
        writer.WriteBytes(StateHash.Span);
        if (!NeedsSecondFormat)
            return;
        writer.WriteVarint(StateVersion);
        writer.WriteFlag(IsCompressed);
    }
}

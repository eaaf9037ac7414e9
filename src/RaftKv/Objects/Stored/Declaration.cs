using RaftKv.Commands;

namespace RaftKv.Objects;

/// <summary>What one replica of an object knows. The replica stores it when it opens.</summary>
internal sealed class Declaration
{
    private ObjectSchema? _schema;

    public required long Member { get; init; }

    /// <summary>A number that the member's store draws at each start.</summary>
    public required long Run { get; init; }

    /// <summary>The replica's id. The ids of its entries count up from it, and its top 16 bits are its build.</summary>
    public required long Replica { get; init; }

    /// <inheritdoc cref="IVersionedState.LatestVersion"/>
    public required int LatestVersion { get; init; }

    /// <summary>The written schema; empty if the serializer has none, or if it does not fit a request.</summary>
    public required ReadOnlyMemory<byte> SchemaBytes { get; init; }

    /// <summary>The revision of the entry at which the replica waits for a snapshot; 0 while it runs.</summary>
    public required long StalledAt { get; init; }

    /// <summary>The revision at which it was stored.</summary>
    public long StoredAt { get; private init; }

    public ObjectSchema? Schema => SchemaBytes.IsEmpty ? null : _schema ??= ObjectSchema.Read(SchemaBytes);

    /// <exception cref="InvalidDataException">The value is not a declaration.</exception>
    public static Declaration Read(KeyValue pair)
    {
        WireReader reader = ObjectValue.Open(pair);
        Declaration declaration = new()
        {
            Member = reader.Fixed(), Run = reader.Fixed(), Replica = reader.Fixed(), LatestVersion = (int)reader.Varint(int.MaxValue),
            SchemaBytes = reader.Bytes(), StalledAt = reader.Complete ? 0 : reader.Fixed(), StoredAt = pair.ModRevision,
        };
        // A later release may append fields.
        return reader.Failed ? throw ObjectValue.Foreign(pair.Key) : declaration;
    }

    /// <summary>The build in the id of a replica or an entry.</summary>
    public static ushort BuildOf(long id) => (ushort)(id >>> 48);

    /// <summary>Whether a replica wrote the entry with an id.</summary>
    public static bool HasSent(long replica, long id) => (ulong)(id - replica) < 1UL << 34;

    public ReadOnlyMemory<byte> Write(ReadOnlySpan<byte> key) => ObjectValue.Write(key, isTransient: false, writer =>
    {
        writer.Fixed(Member);
        writer.Fixed(Run);
        writer.Fixed(Replica);
        writer.Varint(LatestVersion);
        writer.Bytes(SchemaBytes.Span);
        writer.Fixed(StalledAt);
    });
}

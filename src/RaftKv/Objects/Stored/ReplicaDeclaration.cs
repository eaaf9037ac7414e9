using RaftKv.Commands;

namespace RaftKv.Objects;

/// <summary>Describes the schema, version and status of one replica to the other replicas. The replica stores it when it opens.</summary>
internal sealed class ReplicaDeclaration
{
    private ObjectSchema? _schema;

    public required long Member { get; init; }

    /// <summary>The replica's ID. The IDs of its entries increment from this value.</summary>
    public required long Replica { get; init; }

    /// <inheritdoc cref="IVersionedState.LatestVersion"/>
    public required int LatestVersion { get; init; }

    /// <summary>The serialized schema. Empty if the serializer has none, or if it does not fit in a request.</summary>
    public required ReadOnlyMemory<byte> SchemaBytes { get; init; }

    /// <summary>The revision of the entry at which the replica waits for a snapshot; 0 while it runs.</summary>
    public required long StalledAt { get; init; }

    /// <summary>
    /// Whether a command that succeeded elsewhere has thrown on this replica. The replica then records all its outcomes immediately.
    /// </summary>
    /// <remarks>
    /// The other replicas delay their records to give this replica a head start. Any replica can adopt a recorded failure, but adopting a success
    /// requires a snapshot. Without the head start, a stream of such commands would keep this replica stalled. Correctness does not depend on it.
    /// </remarks>
    public required bool RecordsFirst { get; init; }

    /// <summary>The revision at which the declaration was stored.</summary>
    public long StoredAt { get; private init; }

    public ObjectSchema? Schema => SchemaBytes.IsEmpty ? null : _schema ??= ObjectSchema.Read(SchemaBytes);

    /// <exception cref="InvalidDataException">The value is not a declaration.</exception>
    public static ReplicaDeclaration Read(KeyValue pair)
    {
        FieldReader reader = ObjectValue.Open(pair);
        (long member, _) = (reader.Fixed(), reader.Fixed());
        ReplicaDeclaration declaration = new()
        {
            Member = member, Replica = reader.Fixed(), LatestVersion = (int)reader.Varint(int.MaxValue), SchemaBytes = reader.Bytes(),
            StalledAt = reader.Complete ? 0 : reader.Fixed(), RecordsFirst = !reader.Complete && reader.Flag(), StoredAt = pair.ModRevision,
        };
        // A later release may append fields.
        return reader.Failed ? throw ObjectValue.UnknownFormatError(pair.Key) : declaration;
    }

    /// <summary>Whether this replica wrote the entry with the given ID.</summary>
    public bool HasSent(long id) => (ulong)(id - Replica) < 1UL << 34;

    public ReadOnlyMemory<byte> Write(ReadOnlySpan<byte> key) => ObjectValue.Write(key, isTransient: false, writer =>
    {
        writer.Fixed(Member);
        writer.Fixed(0);
        writer.Fixed(Replica);
        writer.Varint(LatestVersion);
        writer.Bytes(SchemaBytes.Span);
        writer.Fixed(StalledAt);
        writer.Flag(RecordsFirst);
    });
}

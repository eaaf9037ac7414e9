using RaftKv.Commands;

namespace RaftKv.Objects;

/// <summary>Describes the schema, version and status of one replica to the other replicas. The replica stores it when it opens.</summary>
internal sealed class ObjectReplicaDeclaration
{
    private ObjectSchema? _schema;

    public required long MemberId { get; init; }

    /// <summary>The replica's ID. The IDs of its entries increment from this value.</summary>
    public required long ReplicaId { get; init; }

    /// <inheritdoc cref="IVersionedState.LatestVersion"/>
    public required int SupportedStateVersionMax { get; init; }

    /// <summary>The serialized schema. Empty if the serializer has none, or if it does not fit in a request.</summary>
    public required ReadOnlyMemory<byte> SchemaBytes { get; init; }

    /// <summary>The revision of the entry at which the replica waits for a snapshot; 0 while it runs.</summary>
    public required long StalledAtRevision { get; init; }

    /// <summary>
    /// Whether a command that succeeded elsewhere has thrown on this replica. The replica then records all its outcomes immediately.
    /// </summary>
    /// <remarks>
    /// The other replicas delay their records to give this replica a head start. Any replica can adopt a recorded failure, but adopting a success
    /// requires a snapshot. Without the head start, a stream of such commands would keep this replica stalled. Correctness does not depend on it.
    /// </remarks>
    public required bool IsPriorityRecorder { get; init; }

    /// <summary>The revision at which the declaration was stored.</summary>
    public long StoredAtRevision { get; private init; }

    public ObjectSchema? Schema => SchemaBytes.IsEmpty ? null : _schema ??= ObjectSchema.Decode(SchemaBytes);

    /// <exception cref="InvalidDataException">The value is not a declaration.</exception>
    public static ObjectReplicaDeclaration Decode(KeyValue pair)
    {
        FieldReader reader = ObjectValueEnvelope.OpenBodyReader(pair);
        (long memberId, _) = (reader.ReadInt64(), reader.ReadInt64());
        ObjectReplicaDeclaration declaration = new()
        {
            MemberId = memberId, ReplicaId = reader.ReadInt64(), SupportedStateVersionMax = (int)reader.ReadVarint(int.MaxValue),
            SchemaBytes = reader.ReadBytes(),
            StalledAtRevision = reader.IsFullyRead ? 0 : reader.ReadInt64(),
            IsPriorityRecorder = !reader.IsFullyRead && reader.ReadFlag(), StoredAtRevision = pair.ModRevision,
        };
        // A later release may append fields.
        return reader.HasFailed ? throw ObjectValueEnvelope.UnknownFormatError(pair.Key) : declaration;
    }

    /// <summary>Whether this replica wrote the entry with the given ID.</summary>
    public bool HasSentEntry(long entryId) => (ulong)(entryId - ReplicaId) < 1UL << 34;

    public ReadOnlyMemory<byte> Encode(ReadOnlySpan<byte> key) => ObjectValueEnvelope.Encode(key, isTransient: false, writer =>
    {
        writer.WriteInt64(MemberId);
        writer.WriteInt64(0);
        writer.WriteInt64(ReplicaId);
        writer.WriteVarint(SupportedStateVersionMax);
        writer.WriteBytes(SchemaBytes.Span);
        writer.WriteInt64(StalledAtRevision);
        writer.WriteFlag(IsPriorityRecorder);
    });
}

using RaftKv.Commands;

namespace RaftKv.Objects;

/// <summary>What one replica of an object knows. The replica stores it when it opens.</summary>
internal sealed class Declaration
{
    private ObjectSchema? _schema;

    public required long Member { get; init; }

    /// <summary>The replica's id. The ids of its entries count up from it.</summary>
    public required long Replica { get; init; }

    /// <inheritdoc cref="IVersionedState.LatestVersion"/>
    public required int LatestVersion { get; init; }

    /// <summary>The written schema; empty if the serializer has none, or if it does not fit a request.</summary>
    public required ReadOnlyMemory<byte> SchemaBytes { get; init; }

    /// <summary>The revision of the entry at which the replica waits for a snapshot; 0 while it runs.</summary>
    public required long StalledAt { get; init; }

    /// <summary>Whether a command that succeeded elsewhere has thrown on the replica, which therefore records all outcomes at once.</summary>
    /// <remarks>
    /// The other replicas give it a head start. Any replica can adopt a failure, but adopting a success takes a snapshot, so a stream of such
    /// commands would otherwise keep this replica stalled. No outcome depends on the head start for its correctness.
    /// </remarks>
    public required bool RecordsFirst { get; init; }

    /// <summary>The revision at which it was stored.</summary>
    public long StoredAt { get; private init; }

    public ObjectSchema? Schema => SchemaBytes.IsEmpty ? null : _schema ??= ObjectSchema.Read(SchemaBytes);

    /// <exception cref="InvalidDataException">The value is not a declaration.</exception>
    public static Declaration Read(KeyValue pair)
    {
        WireReader reader = ObjectValue.Open(pair);
        (long member, _) = (reader.Fixed(), reader.Fixed());
        Declaration declaration = new()
        {
            Member = member, Replica = reader.Fixed(), LatestVersion = (int)reader.Varint(int.MaxValue), SchemaBytes = reader.Bytes(),
            StalledAt = reader.Complete ? 0 : reader.Fixed(), RecordsFirst = !reader.Complete && reader.Flag(), StoredAt = pair.ModRevision,
        };
        // A later release may append fields.
        return reader.Failed ? throw ObjectValue.Foreign(pair.Key) : declaration;
    }

    /// <summary>Whether the replica wrote the entry with an id.</summary>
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

using RaftKv.Commands;

namespace RaftKv.Objects;

/// <summary>One write to an object's log: the commands of several callers, a migration, or a checkpoint for a snapshot.</summary>
internal sealed class ObjectLogEntry
{
    /// <summary>A value of <see cref="PreviousCheckpointRevision"/> for a checkpoint that takes effect regardless of the previous one.</summary>
    public const long UnconditionalCheckpointMarker = -1;

    /// <summary>A value of <see cref="PreviousCheckpointRevision"/> for a hash request of a <see cref="ReplicaDivergenceDetector"/>.</summary>
    /// <remarks>Earlier releases ignore requests and hashes, because they ignore every checkpoint that does not follow the last one.</remarks>
    public const long HashRequestMarker = -2;

    /// <summary>
    /// A value of <see cref="PreviousCheckpointRevision"/> that asks the preferred replica for a snapshot. Lower values are hashes.
    /// </summary>
    /// <remarks>Release 0.3 takes it for a hash that differs from its own, which at most causes a snapshot.</remarks>
    public const long SnapshotRequestMarker = -3;

    /// <summary>The commands; none for a checkpoint or a migration.</summary>
    public required IReadOnlyList<ReadOnlyMemory<byte>> Commands { get; init; }

    /// <summary>The revision of the previous checkpoint, or 0. If several replicas write a checkpoint at once, only the first takes effect.</summary>
    public long PreviousCheckpointRevision { get; init; }

    /// <summary>The version that a migration brings the state to; 0 for other entries.</summary>
    public int MigrationTargetVersion { get; init; }

    public bool IsCheckpoint => Commands.Count == 0 && MigrationTargetVersion == 0;

    /// <summary>The key and value that the entry was read from.</summary>
    public KeyValue? StoredPair { get; private init; }

    /// <exception cref="InvalidDataException">The value is not an entry.</exception>
    public static ObjectLogEntry Decode(KeyValue pair)
    {
        FieldReader reader = ObjectValueEnvelope.OpenBodyReader(pair);
        if (reader.FormatVersion == ObjectValueEnvelope.SecondFormat)
        {
            ObjectLogEntry migration = new() { Commands = [], MigrationTargetVersion = (int)reader.ReadVarint(int.MaxValue), StoredPair = pair };
            return reader.IsFullyRead && migration.MigrationTargetVersion > 0 ? migration : throw ObjectValueEnvelope.UnknownFormatError(pair.Key);
        }
        ReadOnlyMemory<byte>[] commands = new ReadOnlyMemory<byte>[reader.ReadCount(int.MaxValue)];
        for (int i = 0; i < commands.Length; i++)
            commands[i] = reader.ReadBytes();
        long previousCheckpoint = commands.Length == 0 ? reader.ReadInt64() : 0;
        return reader.IsFullyRead
            ? new ObjectLogEntry { Commands = commands, PreviousCheckpointRevision = previousCheckpoint, StoredPair = pair }
            : throw ObjectValueEnvelope.UnknownFormatError(pair.Key);
    }

    public ReadOnlyMemory<byte> Encode(ReadOnlySpan<byte> key, bool isTransient) => MigrationTargetVersion > 0
        ? ObjectValueEnvelope.Encode(key, isTransient: false, writer => writer.WriteVarint(MigrationTargetVersion), isSecondFormat: true)
        : ObjectValueEnvelope.Encode(key, isTransient, WriteCommands);

    private void WriteCommands(FieldWriter writer)
    {
        writer.WriteVarint(Commands.Count);
        for (int i = 0; i < Commands.Count; i++)
            writer.WriteBytes(Commands[i].Span);
        if (Commands.Count == 0)
            writer.WriteInt64(PreviousCheckpointRevision);
    }
}

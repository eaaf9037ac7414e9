using RaftKv.Commands;

namespace RaftKv.Objects;

/// <summary>One write to an object's log: the commands of several callers, a migration, or a checkpoint for a snapshot.</summary>
internal sealed class ObjectEntry
{
    /// <summary>A value of <see cref="PreviousCheckpoint"/> for a checkpoint that takes effect regardless of the previous one.</summary>
    public const long AnyCheckpoint = -1;

    /// <summary>A value of <see cref="PreviousCheckpoint"/> for a hash request of a <see cref="StateComparison"/>.</summary>
    /// <remarks>Earlier releases ignore requests and hashes, because they ignore every checkpoint that does not follow the last one.</remarks>
    public const long HashRequest = -2;

    /// <summary>A value of <see cref="PreviousCheckpoint"/> that asks the preferred replica for a snapshot. Lower values are hashes.</summary>
    /// <remarks>Release d5c63cea takes it for a hash that differs from its own, which at most causes a snapshot.</remarks>
    public const long SnapshotRequest = -3;

    /// <summary>The commands; none for a checkpoint or a migration.</summary>
    public required IReadOnlyList<ReadOnlyMemory<byte>> Commands { get; init; }

    /// <summary>The revision of the previous checkpoint, or 0. If several replicas write a checkpoint at once, only the first takes effect.</summary>
    public long PreviousCheckpoint { get; init; }

    /// <summary>The version that a migration brings the state to; 0 for other entries.</summary>
    public int Version { get; init; }

    public bool IsCheckpoint => Commands.Count == 0 && Version == 0;

    /// <summary>The key and value that the entry was read from.</summary>
    public KeyValue? Source { get; private init; }

    /// <exception cref="InvalidDataException">The value is not an entry.</exception>
    public static ObjectEntry Read(KeyValue pair)
    {
        FieldReader reader = ObjectValue.Open(pair);
        if (reader.Format == ObjectValue.SecondFormat)
        {
            ObjectEntry migration = new() { Commands = [], Version = (int)reader.Varint(int.MaxValue), Source = pair };
            return reader.Complete && migration.Version > 0 ? migration : throw ObjectValue.UnknownFormatError(pair.Key);
        }
        ReadOnlyMemory<byte>[] commands = new ReadOnlyMemory<byte>[reader.Count(int.MaxValue)];
        for (int i = 0; i < commands.Length; i++)
            commands[i] = reader.Bytes();
        long previous = commands.Length == 0 ? reader.Fixed() : 0;
        return reader.Complete
            ? new ObjectEntry { Commands = commands, PreviousCheckpoint = previous, Source = pair }
            : throw ObjectValue.UnknownFormatError(pair.Key);
    }

    public ReadOnlyMemory<byte> Write(ReadOnlySpan<byte> key, bool isTransient) => Version > 0
        ? ObjectValue.Write(key, isTransient: false, writer => writer.Varint(Version), isSecondFormat: true)
        : ObjectValue.Write(key, isTransient, WriteCommands);

    private void WriteCommands(FieldWriter writer)
    {
        writer.Varint(Commands.Count);
        for (int i = 0; i < Commands.Count; i++)
            writer.Bytes(Commands[i].Span);
        if (Commands.Count == 0)
            writer.Fixed(PreviousCheckpoint);
    }
}

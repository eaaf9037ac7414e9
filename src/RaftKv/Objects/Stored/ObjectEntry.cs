using RaftKv.Commands;

namespace RaftKv.Objects;

/// <summary>One write to an object's log: the commands of several callers, or a checkpoint, at which every replica serializes its state.</summary>
internal sealed class ObjectEntry
{
    /// <summary>As <see cref="Follows"/>: whichever checkpoint is the last.</summary>
    public const long AnyCheckpoint = -1;

    /// <summary>The commands; none for a checkpoint.</summary>
    public required IReadOnlyList<ReadOnlyMemory<byte>> Commands { get; init; }

    /// <summary>The revision of the checkpoint before this one, or 0. Of several that replicas ask for at once, the first counts.</summary>
    public long Follows { get; init; }

    /// <summary>The key and value that it was read from.</summary>
    public KeyValue? Source { get; private init; }

    /// <exception cref="InvalidDataException">It is none.</exception>
    public static ObjectEntry Read(KeyValue pair)
    {
        WireReader reader = ObjectValue.Open(pair);
        ReadOnlyMemory<byte>[] commands = new ReadOnlyMemory<byte>[reader.Count(int.MaxValue)];
        for (int i = 0; i < commands.Length; i++)
            commands[i] = reader.Bytes();
        long follows = commands.Length == 0 ? reader.Fixed() : 0;
        return reader.Complete ? new ObjectEntry { Commands = commands, Follows = follows, Source = pair } : throw ObjectValue.Foreign(pair.Key);
    }

    public ReadOnlyMemory<byte> Write(ReadOnlySpan<byte> key, bool isTransient) => ObjectValue.Write(key, isTransient, writer =>
    {
        writer.Varint(Commands.Count);
        for (int i = 0; i < Commands.Count; i++)
            writer.Bytes(Commands[i].Span);
        if (Commands.Count == 0)
            writer.Fixed(Follows);
    });
}

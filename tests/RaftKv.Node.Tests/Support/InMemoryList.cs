namespace RaftKv.Node.Tests.Support;

/// <summary>An <see cref="InMemoryStateMachine"/> that keeps every command.</summary>
internal sealed class InMemoryList : InMemoryStateMachine
{
    private List<byte[]> _commands = [];

    public byte[][] Commands => Read(() => _commands.ToArray());

    /// <summary>Whether the state came from a checkpoint or a snapshot.</summary>
    public bool WasLoaded { get; private set; }

    protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command)
    {
        _commands.Add(command.ToArray());
        return default;
    }

    protected override void Save(Stream destination)
    {
        using BinaryWriter writer = new(destination);
        writer.Write(_commands.Count);
        foreach (byte[] command in _commands)
        {
            writer.Write(command.Length);
            writer.Write(command);
        }
    }

    protected override void Load(Stream source)
    {
        using BinaryReader reader = new(source);
        _commands = [.. Enumerable.Range(0, reader.ReadInt32()).Select(_ => reader.ReadBytes(reader.ReadInt32()))];
        WasLoaded = true;
    }
}

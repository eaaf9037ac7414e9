using RaftKv.Objects;

namespace RaftKv.Testing.Backups;

/// <summary>A replicated object that counts its commands.</summary>
internal sealed class CommandCounter
{
    private long _count;

    /// <summary>The only command. It returns the new count.</summary>
    public static ICommand<CommandCounter, long> IncrementCommand { get; } = new Codec();

    public static ReplicatedObject<CommandCounter> Open(KeyValueStore store) => store.OpenObject("tally", new Codec());

    private sealed class Codec : IObjectSerializer<CommandCounter>, ICommand<CommandCounter, long>
    {
        public long Apply(CommandCounter state) => ++state._count;

        public byte[] WriteState(CommandCounter state) => BitConverter.GetBytes(state._count);

        public CommandCounter ReadState(ReadOnlySpan<byte> bytes) => new() { _count = BitConverter.ToInt64(bytes) };

        public byte[] WriteCommand(ICommand<CommandCounter> command) => [1];

        public ICommand<CommandCounter> ReadCommand(ReadOnlySpan<byte> bytes) => this;
    }
}

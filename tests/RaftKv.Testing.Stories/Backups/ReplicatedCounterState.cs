using RaftKv.Objects;

namespace RaftKv.Testing.Backups;

/// <summary>A replicated object that counts its commands.</summary>
internal sealed class ReplicatedCounterState
{
    private long _count;

    /// <summary>The only command. It returns the new count.</summary>
    public static ICommand<ReplicatedCounterState, long> IncrementCommand { get; } = new IncrementCommandAndSerializer();

    public static ReplicatedObject<ReplicatedCounterState> Open(KeyValueStore store) =>
        store.OpenObject("tally", new IncrementCommandAndSerializer());

    private sealed class IncrementCommandAndSerializer : IObjectSerializer<ReplicatedCounterState>, ICommand<ReplicatedCounterState, long>
    {
        public long Apply(ReplicatedCounterState state) => ++state._count;

        public byte[] WriteState(ReplicatedCounterState state) => BitConverter.GetBytes(state._count);

        public ReplicatedCounterState ReadState(ReadOnlySpan<byte> bytes) => new() { _count = BitConverter.ToInt64(bytes) };

        public byte[] WriteCommand(ICommand<ReplicatedCounterState> command) => [1];

        public ICommand<ReplicatedCounterState> ReadCommand(ReadOnlySpan<byte> bytes) => this;
    }
}

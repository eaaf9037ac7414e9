using RaftKv.Objects;

namespace RaftKv.Testing.Backups;

/// <summary>A replicated object that counts its commands.</summary>
internal sealed class Tally
{
    private long _count;

    /// <summary>The only command. It returns the new count.</summary>
    public static ICommand<Tally, long> Increment { get; } = new Codec();

    public static ReplicatedObject<Tally> Open(KeyValueStore store) => store.OpenObject("tally", new Codec());

    private sealed class Codec : IObjectSerializer<Tally>, ICommand<Tally, long>
    {
        public long Apply(Tally state) => ++state._count;

        public byte[] WriteState(Tally state) => BitConverter.GetBytes(state._count);

        public Tally ReadState(ReadOnlySpan<byte> bytes) => new() { _count = BitConverter.ToInt64(bytes) };

        public byte[] WriteCommand(ICommand<Tally> command) => [1];

        public ICommand<Tally> ReadCommand(ReadOnlySpan<byte> bytes) => this;
    }
}

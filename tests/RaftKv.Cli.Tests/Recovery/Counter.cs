using RaftKv.Node;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>The custom state machine of the manual.</summary>
internal sealed class Counter : InMemoryStateMachine
{
    private long _total;

    public long Total => Read(() => _total);

    protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command) => BitConverter.GetBytes(_total += BitConverter.ToInt64(command));

    protected override void Save(Stream destination) => destination.Write(BitConverter.GetBytes(_total));

    protected override void Load(Stream source) => _total = new BinaryReader(source).ReadInt64();
}

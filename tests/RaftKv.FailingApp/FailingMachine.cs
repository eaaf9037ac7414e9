using RaftKv.Node;

namespace RaftKv.FailingApp;

/// <summary>A machine without state, whose commands all succeed or all throw.</summary>
internal sealed class FailingMachine(bool fails) : InMemoryStateMachine
{
    protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command) =>
        fails ? throw new InvalidOperationException("The Apply has failed.") : command.ToArray();

    protected override void Save(Stream destination) => destination.WriteByte(0);

    protected override void Load(Stream source) => source.ReadByte();
}

using RaftKv.Node;

namespace RaftKv.Load.Clusters;

/// <summary>Does the work of <see cref="CountingMachine"/> with the base class and its defaults.</summary>
internal sealed class InMemoryCounter : InMemoryStateMachine
{
    private static readonly byte[] Result = [1];

    private long _count;

    protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command)
    {
        _count++;
        return Result;
    }

    protected override void Save(Stream destination) => destination.Write(BitConverter.GetBytes(_count));

    protected override void Load(Stream source) => _count = new BinaryReader(source).ReadInt64();
}

using RaftKv.Node;

namespace RaftKv.Testing.World;

/// <summary>A state machine that counts and hashes its commands, so that a lost, repeated or different command changes all later states.</summary>
/// <param name="onState">Receives the count and the hash of every state that is applied or loaded.</param>
internal sealed class HashChainStateMachine(Action<long, uint> onState) : InMemoryStateMachine
{
    // Makes a checkpoint span several sectors, and several pieces of a transfer.
    private const int CheckpointPaddingBytes = 5000;

    public uint Hash { get; private set; }

    public long AppliedCommandCount { get; private set; }

    protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command)
    {
        onState(++AppliedCommandCount, Hash = Crc32C.Compute(Hash, command));
        return default;
    }

    protected override void Save(Stream destination)
    {
        using BinaryWriter writer = new(destination);
        writer.Write(AppliedCommandCount);
        writer.Write(new byte[CheckpointPaddingBytes]);
        writer.Write(Hash);
    }

    protected override void Load(Stream source)
    {
        using BinaryReader reader = new(source);
        (AppliedCommandCount, _, Hash) = (reader.ReadInt64(), reader.ReadBytes(CheckpointPaddingBytes), reader.ReadUInt32());
        onState(AppliedCommandCount, Hash);
    }
}

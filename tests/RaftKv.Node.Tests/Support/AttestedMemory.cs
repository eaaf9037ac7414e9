namespace RaftKv.Node.Tests.Support;

/// <summary>An in-memory <see cref="ListMachine"/> that supports state comparison but not snapshots.</summary>
internal sealed class AttestedMemory : ListMachine, IAttestedMachine
{
    public IMachineSlice OpenSlice(ReadOnlyMemory<byte> from, int format) => new WholeSlice(Image());
}

using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Samples.CustomStateMachine;

/// <summary>A snapshot of the ledger for another member. It is small enough to keep in memory.</summary>
internal sealed class LedgerSnapshot(LedgerState state) : IMachineSnapshot
{
    private readonly byte[] _bytes = state.Encode();

    public LogPosition Position => state.Position;

    public long? Length => _bytes.Length;

    public int Read(long offset, Span<byte> destination)
    {
        int count = (int)Math.Min(destination.Length, _bytes.Length - offset);
        _bytes.AsSpan((int)offset, count).CopyTo(destination);
        return count;
    }

    public void Dispose()
    {
        // There is nothing to release.
    }
}

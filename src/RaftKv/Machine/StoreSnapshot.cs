using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The store as of one checkpoint, for transfer to another member.</summary>
internal sealed class StoreSnapshot(StoreBackup backup) : IMachineSnapshot, IVerifiableSnapshot
{
    public LogPosition Position => new(new Term(backup.Position.Term), new LogIndex(backup.Position.Index));

    public long? Length => backup.Length;

    public int Read(long offset, Span<byte> destination)
    {
        int count = (int)Math.Min(destination.Length, backup.Length - offset);
        backup.Read(offset, destination[..count]);
        return count;
    }

    // The store records what the check finds.
    public void Verify() => backup.FindDefects(progress: null);

    public void Dispose() => backup.Dispose();
}

using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The store as of one checkpoint, for transfer to another member.</summary>
internal sealed class StoreSnapshot(StoreExporter export) : IMachineSnapshot, IVerifiableSnapshot
{
    public LogPosition Position => new(new Term(export.Backup.Position.Term), new LogIndex(export.Backup.Position.Index));

    public long? Length => export.Length;

    public int Read(long offset, Span<byte> destination) => export.Read(offset, destination);

    // The store records what the check finds.
    public void Verify() => export.FindDefects(progress: null);

    public void Dispose() => export.Dispose();
}

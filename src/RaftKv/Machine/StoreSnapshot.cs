using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The store as of one checkpoint, for transfer to another member.</summary>
internal sealed class StoreSnapshot(StoreExporter exporter) : IMachineSnapshot, IVerifiableSnapshot
{
    public LogPosition Position => new(new Term(exporter.Backup.Position.Term), new LogIndex(exporter.Backup.Position.Index));

    public long? Length => exporter.Length;

    public int Read(long offset, Span<byte> destination) => exporter.Read(offset, destination);

    // The store records what the check finds.
    public void Verify() => exporter.FindDefects(onProgress: null);

    public void Dispose() => exporter.Dispose();
}

using RaftKv.Node;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>Receives a snapshot of another member's store next to the current store, and then replaces the current store.</summary>
internal sealed class StoreSnapshotReceiver(KeyValueStateMachine machine, IStorageDirectory directory) : IMachineReceiver
{
    private StoreImporter? _import;
    private StoreRestore? _verified;

    public void Begin(long? length)
    {
        _import?.Dispose();
        (_import, _verified) = (new StoreImporter(directory, length ?? 0), null);
    }

    public void Write(long offset, ReadOnlySpan<byte> bytes) => _import!.Write(bytes);

    public void Verify() => _verified = _import!.Verify();

    public void Install() => machine.ReplaceStore(_verified ?? _import!.Verify());

    public void Dispose() => _import?.Dispose();
}

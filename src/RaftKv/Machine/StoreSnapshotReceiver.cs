using RaftKv.Node;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>Receives a snapshot of another member's store next to the current store, and then replaces the current store.</summary>
internal sealed class StoreSnapshotReceiver(KeyValueStateMachine machine, IStorageDirectory directory) : IMachineReceiver
{
    private StoreImporter? _importer;
    private StoreRestore? _verifiedRestore;

    public void Begin(long? length)
    {
        _importer?.Dispose();
        (_importer, _verifiedRestore) = (new StoreImporter(directory, length ?? 0), null);
    }

    public void Write(long offset, ReadOnlySpan<byte> bytes) => _importer!.Write(bytes);

    public void Verify() => _verifiedRestore = _importer!.FlushAndVerify();

    public void Install() => machine.ReplaceStore(_verifiedRestore ?? _importer!.FlushAndVerify());

    public void Dispose() => _importer?.Dispose();
}

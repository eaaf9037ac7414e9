using RaftKv.Node;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>Receives a snapshot of another member's store next to the current store, and then replaces the current store.</summary>
internal sealed class StoreReceiver(KeyValueStateMachine machine, IStorageDirectory directory) : IMachineReceiver
{
    private StoreImport? _import;
    private StoreRestore? _verified;

    public void Begin(long? length)
    {
        _import?.Dispose();
        (_import, _verified) = (new StoreImport(directory, length ?? 0), null);
    }

    public void Write(long offset, ReadOnlySpan<byte> bytes) => _import!.Write(bytes);

    public void Verify() => _verified = _import!.Verify();

    public void Install() => machine.Replace(_verified ?? _import!.Verify());

    public void Dispose() => _import?.Dispose();
}

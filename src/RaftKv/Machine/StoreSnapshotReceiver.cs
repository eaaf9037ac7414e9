using RaftKv.Node;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>Receives a snapshot of another member's store next to the current store, and then replaces the current store.</summary>
internal sealed class StoreSnapshotReceiver(IStorageDirectory directory, Action<StoreRestore> install, Action onDiskFull) : IMachineReceiver
{
    private StoreImporter? _importer;
    private StoreRestore? _verifiedRestore;

    public void Begin(long? length)
    {
        _importer?.Dispose();
        _importer = new StoreImporter(directory, length ?? 0);
        _verifiedRestore = null;
    }

    public void Write(long offset, ReadOnlySpan<byte> bytes)
    {
        try
        {
            _importer!.Write(bytes);
        }
        catch (StorageFullException)
        {
            DiscardAndReportFullDisk();
            throw;
        }
    }

    public void Verify()
    {
        try
        {
            _verifiedRestore = _importer!.FlushAndVerify();
        }
        catch (StorageFullException)
        {
            DiscardAndReportFullDisk();
            throw;
        }
    }

    public void Install() => install(_verifiedRestore ?? _importer!.FlushAndVerify());

    public void Dispose() => _importer?.Dispose();

    // The partial copy would keep the disk full for the log and the current store.
    private void DiscardAndReportFullDisk()
    {
        _importer!.Dispose();
        _importer = null;
        if (directory.Exists(StoreRestore.TemporaryName))
            directory.Delete(StoreRestore.TemporaryName);
        onDiskFull();
    }
}

using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Testing.Logs;

/// <summary>A harness for a store on a simulated disk, where a crash randomly keeps or loses each unflushed sector.</summary>
internal sealed class SimulatedLogStoreHarness(Func<IStorageDirectory, ILogStore> openStore) : LogStoreHarness
{
    private SimulatedDisk _disk = new(new SplittableRandom(1));
    private long _operationCountAtFlush = -1;

    public override ILogStore Open() => openStore(_disk.Root);

    // A crash directly after a flush drops all unflushed data. Keeping some at random could hide a missing flush.
    public override void Crash()
    {
        SimulatedDisk crashedDisk = _disk;
        if (_disk.Operations == _operationCountAtFlush)
            _disk = _disk.CopyWithOnlyFlushedData();
        _operationCountAtFlush = -1;
        crashedDisk.Crash();
    }

    public override bool Flush(ILogStore store, int? stopAt)
    {
        long crashOperationNumber = _disk.Operations + 1 + stopAt ?? -1;
        _disk.Faults = operation => operation.Number == crashOperationNumber ? DiskFault.Crash : DiskFault.None;
        try
        {
            // If Flush returns, the store has promised durability, even if the disk has failed.
            store.Flush();
            _operationCountAtFlush = _disk.Operations;
            return false;
        }
        catch (Exception) when (_disk.IsOff)
        {
            return true;
        }
        finally
        {
            _disk.Faults = null;
        }
    }
}

using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Testing.Logs;

/// <summary>A harness for a store on a simulated disk, where a crash randomly keeps or loses each unflushed sector.</summary>
internal sealed class SimulatedLogStoreHarness(Func<IStorageDirectory, ILogStore> open) : LogStoreHarness
{
    private SimulatedDisk _disk = new(new SplittableRandom(1));
    private long _operationsAtFlush = -1;

    public override ILogStore Open() => open(_disk.Root);

    // A crash directly after a flush drops all unflushed data. Keeping some at random could hide a missing flush.
    public override void Crash()
    {
        SimulatedDisk crashed = _disk;
        if (_disk.Operations == _operationsAtFlush)
            _disk = _disk.CopyFlushed();
        _operationsAtFlush = -1;
        crashed.Crash();
    }

    public override bool Flush(ILogStore store, int? stopAt)
    {
        long crashOperation = _disk.Operations + 1 + stopAt ?? -1;
        _disk.Faults = operation => operation.Number == crashOperation ? DiskFault.Crash : DiskFault.None;
        try
        {
            // If Flush returns, the store has promised durability, even if the disk has failed.
            store.Flush();
            _operationsAtFlush = _disk.Operations;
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

using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>Opens snapshots for other members, and keeps the state of transfers to this member.</summary>
/// <param name="file">The store's file.</param>
/// <param name="install">Replaces the store with a verified snapshot.</param>
internal sealed class StoreSnapshotTransfers(StoreFileOwner file, Action<StoreRestore> install) : IStoreSnapshots
{
    private volatile bool _isWaitingForSnapshotSpace;

    /// <summary>The receiver of the last state transfer, if there was one.</summary>
    public IdleTrackingSnapshotReceiver? Receiver { get; private set; }

    /// <summary>Called on the transfer's thread after a snapshot has not fit on the disk.</summary>
    public Action? OnDiskFull { get; set; }

    public bool IsWaitingForSnapshotSpace { get => _isWaitingForSnapshotSpace; set => _isWaitingForSnapshotSpace = value; }

    public IMachineSnapshot OpenSnapshot(int activeFormat) =>
        MachineFormat.CompressesSnapshots(activeFormat) ? file.OpenDumpSnapshot() : file.OpenPageSnapshot();

    public IMachineReceiver BeginReceive() =>
        Receiver = new IdleTrackingSnapshotReceiver(new StoreSnapshotReceiver(file.Directory, install, () => OnDiskFull?.Invoke()));
}

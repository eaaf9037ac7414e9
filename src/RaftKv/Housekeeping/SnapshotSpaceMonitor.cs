using Microsoft.Extensions.Logging;
using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Housekeeping;

/// <summary>
/// Suspends snapshot transfers to this member after one has filled its disk, and resumes them when another attempt could succeed. The member keeps
/// its own store meanwhile, because the quorum may need it.
/// </summary>
/// <param name="node">The member.</param>
/// <param name="machine">The state machine.</param>
/// <param name="queryStoreBytes">Returns the size of the other members' stores, or 0 if none responds. A dump does not state its size.</param>
/// <param name="logger">The store's logger.</param>
internal sealed class SnapshotSpaceMonitor(IRaftNode node, KeyValueStateMachine machine, Func<Task<long>> queryStoreBytes, ILogger logger)
{
    // A snapshot is packed more densely than its source, so it may fit in less than the source's size. Each such attempt needs this much more room.
    private const double RoomGrowthMin = 1.125;

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RetryDelayMax = TimeSpan.FromMinutes(10);

    private readonly Backoff _backoff = new(PollInterval, RetryDelayMax);

    // The store that was in use at the last failure. A transfer that succeeds replaces it.
    private MvccStore? _storeAtFailure;
    private TimeSpan _retryDelay;

    /// <summary>Called after a transfer has found the disk full, and has deleted its file.</summary>
    public void OnDiskFull()
    {
        long? freeBytes = machine.StoreFile.Directory.MeasureFreeBytes();
        bool isFirstFailure = _storeAtFailure != machine.Store;
        _storeAtFailure = machine.Store;
        if (isFirstFailure)
            _backoff.Reset();
        _retryDelay = _backoff.NextDelay();
        machine.Snapshots.IsWaitingForSnapshotSpace = true;
        _ = WaitForRoomAsync(freeBytes, isFirstFailure);
    }

    private async Task WaitForRoomAsync(long? freeBytesAtFailure, bool shouldReport)
    {
        TraceSuppressor.Suppress();
        try
        {
            long failedAt = node.Time.GetTimestamp();
            long neededBytesAtFailure = await queryStoreBytes().InPlace();
            if (shouldReport)
            {
                StoreLogMessages.NoRoomForSnapshot(
                    logger, node.Status.NodeId, machine.StoreFile.Directory.Path, neededBytesAtFailure, freeBytesAtFailure);
            }
            while (node.Status.StopReason is null)
            {
                await InPlaceTask.Delay(PollInterval, node.Time).InPlace();
                long neededBytes = await queryStoreBytes().InPlace();
                await new ReadThreadAwaitable(node, CancellationToken.None);
                long? freeBytes = machine.StoreFile.Directory.MeasureFreeBytes();
                bool hasMoreRoom = freeBytes > freeBytesAtFailure * RoomGrowthMin
                    || (neededBytes > 0 && neededBytes * RoomGrowthMin < neededBytesAtFailure);
                // If the sizes do not explain the failure, only another attempt can tell.
                if (hasMoreRoom || (!(freeBytes < neededBytes) && node.Time.GetElapsedTime(failedAt) >= _retryDelay))
                    return;
            }
        }
        catch (Exception failure) when (failure is RaftKvException or ObjectDisposedException or Storage.StorageException)
        {
            // The member is stopping, or its disk has failed. The next transfer reports that.
        }
        finally
        {
            machine.Snapshots.IsWaitingForSnapshotSpace = false;
        }
    }
}

using RaftKv.Node.Backups;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>
/// Opens a state machine's snapshots for other members, however long that takes. It tracks them until they are disposed of, because the transport
/// that reads them may outlive the group.
/// </summary>
internal sealed class OutgoingSnapshotProvider(
    ISnapshotMachine machine, HostServices host, ApplyQueue applyQueue, NodeStatusPublisher publisher, Action<NodeInput> postInput,
    Action<Exception> onError)
{
    private readonly SerialBatchQueue<Action>? _backgroundOpenQueue =
        machine.OpensBesideApply
            ? new SerialBatchQueue<Action>(host.WorkThreads, openActions => openActions.ForEach(applyQueue.RunUnderSnapshotInstallLock), onError)
            : null;

    private readonly Lock _lock = new();
    private readonly List<OutgoingSnapshotReader> _openSnapshots = [];
    private readonly TaskCompletionSource<ISnapshotReader?> _stopSignal = new();

    /// <inheritdoc cref="IHostedGroup.OpenSnapshotAsync"/>
    /// <remarks>A queue that has stopped drops its work, so the stop ends the wait too.</remarks>
    public async Task<ISnapshotReader?> OpenAsync(LogPosition minimumPosition) =>
        await (await InPlaceTask.WhenAny(OpenAndAdmitAsync(minimumPosition), _stopSignal.Task).OnExecutor()).OnExecutor();

    /// <summary>Opens a snapshot that includes a command, or returns null if the group stops. The caller cancels the snapshot to close it.</summary>
    /// <remarks>The driver is not notified, because a backup needs no log. So a slow backup neither retains entries nor is cancelled.</remarks>
    public async Task<OutgoingSnapshotReader?> OpenForBackupAsync(LogIndex lastCommand)
    {
        Task<OutgoingSnapshotReader?> opening = OpenIncludingAsync(new LogPosition(default, lastCommand));
        await InPlaceTask.WhenAny(opening, _stopSignal.Task).InPlace();
        return publisher.Status.StopReason is null ? await opening.InPlace() ?? throw MachineBackupErrors.SnapshotTooOld(lastCommand) : null;
    }

    /// <summary>Cancels all transfers, and waits until their snapshots are disposed of. The apply queue must have stopped.</summary>
    public async Task StopAsync()
    {
        _stopSignal.SetResult(null);
        if (_backgroundOpenQueue is not null)
            await _backgroundOpenQueue.StopAsync().OnExecutor();
        OutgoingSnapshotReader[] openSnapshots;
        lock (_lock)
            openSnapshots = [.. _openSnapshots];
        foreach (OutgoingSnapshotReader snapshot in openSnapshots)
            snapshot.Cancel("the group has stopped on the sender");
        await Task.WhenAll(openSnapshots.Select(static snapshot => snapshot.WhenDisposed)).OnExecutor();
    }

    private async Task<ISnapshotReader?> OpenAndAdmitAsync(LogPosition minimumPosition)
    {
        OutgoingSnapshotReader? snapshot = await TryOpenAsync(minimumPosition).OnExecutor();
        // A member that rebuilds its state may have released its log beyond this member's last checkpoint, so it needs a newer one.
        if (snapshot is null && publisher.Status.Applied >= minimumPosition.Index)
        {
            await applyQueue.CheckpointAsync().OnExecutor();
            snapshot = await TryOpenAsync(minimumPosition).OnExecutor();
        }
        if (snapshot is null)
            return null;
        postInput(snapshot);
        return await snapshot.WhenAdmitted.OnExecutor();
    }

    private async Task<OutgoingSnapshotReader?> OpenIncludingAsync(LogPosition appliedPosition)
    {
        if (await TryOpenAsync(appliedPosition).InPlace() is { } snapshot)
            return snapshot;
        await applyQueue.CheckpointAsync().InPlace();
        return await TryOpenAsync(appliedPosition).InPlace();
    }

    private Task<OutgoingSnapshotReader?> TryOpenAsync(LogPosition minimumPosition)
    {
        TaskCompletionSource<OutgoingSnapshotReader?> openCompletion = new();
        if (_backgroundOpenQueue is not null)
            _backgroundOpenQueue.Add(Open);
        else
            applyQueue.RunBetweenBatches(Open);
        return openCompletion.Task;

        void Open()
        {
            try
            {
                openCompletion.SetResult(publisher.Status.StopReason is null ? TryOpen(minimumPosition) : null);
            }
            catch (Exception e)
            {
                // Only the requesting member is affected. If the state machine is broken, its next batch fails too.
                openCompletion.SetException(e);
            }
        }
    }

    // Returns null if the snapshot is too old.
    private OutgoingSnapshotReader? TryOpen(LogPosition minimumPosition)
    {
        IMachineSnapshot snapshot =
            machine is IStoreStateMachine store ? store.Snapshots.OpenSnapshot(publisher.Status.ActiveFormat.Machine) : machine.OpenSnapshot();
        OutgoingSnapshotReader? snapshotReader = null;
        try
        {
            if (snapshot.Position.Index < minimumPosition.Index)
                return null;
            snapshotReader = new OutgoingSnapshotReader(snapshot, host, postInput, onError);
            lock (_lock)
            {
                _openSnapshots.RemoveAll(static reader => reader.WhenDisposed.IsCompleted);
                _openSnapshots.Add(snapshotReader);
            }
            return snapshotReader;
        }
        finally
        {
            if (snapshotReader is null)
                snapshot.Dispose();
        }
    }
}

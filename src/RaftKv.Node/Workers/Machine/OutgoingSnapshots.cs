using RaftKv.Node.Driver;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>
/// Opens a state machine's snapshots for other members, however long that takes. It tracks them until they are disposed of, because the transport
/// that reads them may outlive the group.
/// </summary>
internal sealed class OutgoingSnapshots(
    ISnapshotMachine machine, HostServices host, ApplyQueue queue, StatusPublisher publisher, Action<NodeInput> post, Action<Exception> failed)
{
    private readonly WorkQueue<Action>? _concurrentOpens =
        machine.OpensBesideApply ? new WorkQueue<Action>(host.WorkThreads, opens => opens.ForEach(queue.DoBetweenInstalls), failed) : null;

    private readonly Lock _lock = new();
    private readonly List<ServedSnapshot> _open = [];
    private readonly TaskCompletionSource<ISnapshotReader?> _stopping = new();

    /// <inheritdoc cref="IHostedGroup.OpenSnapshotAsync"/>
    /// <remarks>A queue that has stopped drops its work, so the stop ends the wait too.</remarks>
    public async Task<ISnapshotReader?> OpenAsync(LogPosition atLeast) =>
        await (await Task.WhenAny(OpenAndAdmitAsync(atLeast), _stopping.Task).ConfigureAwait(true)).ConfigureAwait(true);

    /// <summary>Cancels all transfers, and waits until their snapshots are disposed of. The apply queue must have stopped.</summary>
    public async Task StopAsync()
    {
        _stopping.SetResult(null);
        if (_concurrentOpens is not null)
            await _concurrentOpens.StopAsync().ConfigureAwait(true);
        ServedSnapshot[] open;
        lock (_lock)
            open = [.. _open];
        foreach (ServedSnapshot snapshot in open)
            snapshot.Cancel("the group has stopped on the sender");
        await Task.WhenAll(open.Select(static snapshot => snapshot.Disposed)).ConfigureAwait(true);
    }

    private async Task<ISnapshotReader?> OpenAndAdmitAsync(LogPosition atLeast)
    {
        ServedSnapshot? snapshot = await TryOpenAsync(atLeast).ConfigureAwait(true);
        // A member that rebuilds its state may have released its log beyond this member's last checkpoint, so it needs a newer one.
        if (snapshot is null && publisher.Status.Applied >= atLeast.Index)
        {
            await queue.CheckpointAsync().ConfigureAwait(true);
            snapshot = await TryOpenAsync(atLeast).ConfigureAwait(true);
        }
        if (snapshot is null)
            return null;
        post(snapshot);
        return await snapshot.Admitted.ConfigureAwait(true);
    }

    private Task<ServedSnapshot?> TryOpenAsync(LogPosition atLeast)
    {
        TaskCompletionSource<ServedSnapshot?> opened = new();
        if (_concurrentOpens is not null)
            _concurrentOpens.Add(Open);
        else
            queue.RunBetweenBatches(Open);
        return opened.Task;

        void Open()
        {
            try
            {
                opened.SetResult(publisher.Status.StopReason is null ? TryOpen(atLeast) : null);
            }
            catch (Exception e)
            {
                // Only the requesting member is affected. If the state machine is broken, its next batch fails too.
                opened.SetException(e);
            }
        }
    }

    // Returns null if the snapshot is too old.
    private ServedSnapshot? TryOpen(LogPosition atLeast)
    {
        IMachineSnapshot snapshot =
            machine is IStoreMachine store ? store.OpenSnapshot(publisher.Status.ActiveFormat.Machine) : machine.OpenSnapshot();
        ServedSnapshot? served = null;
        try
        {
            if (snapshot.Position.Index < atLeast.Index)
                return null;
            served = new ServedSnapshot(snapshot, host, post, failed);
            lock (_lock)
            {
                _open.RemoveAll(static open => open.Disposed.IsCompleted);
                _open.Add(served);
            }
            return served;
        }
        finally
        {
            if (served is null)
                snapshot.Dispose();
        }
    }
}

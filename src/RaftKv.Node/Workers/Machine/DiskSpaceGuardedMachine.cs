using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Node.Workers;

/// <summary>
/// Wraps a state machine whose disk may fill up. A batch that finds the disk full waits for space. While space is short, commands that need more are
/// rejected, and checkpoints are requested, because each checkpoint frees the space of the previous one.
/// </summary>
/// <param name="machine">The state machine.</param>
/// <param name="host">Provides the clock and the apply threads, and logs a shortage.</param>
/// <param name="runBetweenBatches">Runs an action between two batches.</param>
/// <param name="requestCheckpoint">Requests a checkpoint.</param>
internal sealed class DiskSpaceGuardedMachine(
    ISpaceAwareMachine machine, HostServices host, Action<Action> runBetweenBatches, Action requestCheckpoint)
    : IStateMachine, IDisposable
{
    private static readonly TimeSpan DiskSpaceCheckInterval = TimeSpan.FromSeconds(0.5);

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stopCancellation = new();
    private ITimer? _reclaimRetryTimer;
    private int _isReclaimQueued;
    private bool _isWaitingForSpace; // the current batch found the disk full
    private volatile bool _lacksHeadroom;

    /// <summary>Whether the state's file cannot grow enough, so that only commands that free space are accepted.</summary>
    public bool LacksHeadroom => _lacksHeadroom;

    /// <summary>Whether a batch that finds the disk full fails instead of waiting.</summary>
    public bool IsStopping => _stopCancellation.IsCancellationRequested;

    public LogPosition Applied => machine.Applied;

    public LogPosition Durable => machine.Durable;

    public bool CheckpointDue => machine.CheckpointDue;

    /// <inheritdoc cref="ISpaceAwareMachine.MakesRoom"/>
    public bool FreesSpace(ReadOnlyMemory<byte> command) => machine.MakesRoom(command);

    public void Apply(ReadOnlySpan<Command> commands, ICommandResults results)
    {
        machine.Apply(commands, results);
        // While space is short, the timer checks instead, because querying the device for every batch would be slow.
        if (!_lacksHeadroom || _isWaitingForSpace)
            CheckSpace();
        _isWaitingForSpace = false;
    }

    /// <summary>Reports that a batch has found the disk full. Completes on an apply thread when it is time to retry the batch.</summary>
    public ValueTask WaitForSpaceAsync(StorageFullException diskFullError)
    {
        UpdateLowSpaceState(diskFullError.Message);
        requestCheckpoint();
        _isWaitingForSpace = true;
        return host.ApplyThreads.PauseAsync(DiskSpaceCheckInterval, host.Clock, _stopCancellation.Token);
    }

    public void Checkpoint() => machine.Checkpoint();

    /// <summary>
    /// Asks the state machine to free what it can and then to checkpoint, which frees more and allows the log before it to be released.
    /// </summary>
    public void ReclaimDiskSpace()
    {
        // A batch may be waiting for space, so queue at most one of these behind it.
        if (Interlocked.Exchange(ref _isReclaimQueued, 1) == 0)
            runBetweenBatches(ReclaimDiskSpaceNow);
    }

    /// <summary>Stops waiting for space. From now on, a batch that finds the disk full fails.</summary>
    public void Dispose()
    {
        _stopCancellation.Cancel();
        lock (_gate)
            _reclaimRetryTimer?.Dispose();
    }

    private void ReclaimDiskSpaceNow()
    {
        Volatile.Write(ref _isReclaimQueued, 0);
        machine.MakeRoom();
        if (_lacksHeadroom)
            CheckSpace();
        requestCheckpoint();
    }

    private void CheckSpace()
    {
        if (machine.KeepHeadroom())
        {
            UpdateLowSpaceState(null);
            return;
        }
        UpdateLowSpaceState("the state machine's file cannot grow enough for the writes in flight");
        lock (_gate)
        {
            _reclaimRetryTimer?.Dispose();
            _reclaimRetryTimer = IsStopping ? null : host.Clock.CreateTimer(
                static state => ((DiskSpaceGuardedMachine)state!).ReclaimDiskSpace(), this, DiskSpaceCheckInterval, Timeout.InfiniteTimeSpan);
        }
    }

    private void UpdateLowSpaceState(string? shortageReason)
    {
        if (_lacksHeadroom == shortageReason is not null)
            return;
        _lacksHeadroom = shortageReason is not null;
        host.LogDiskSpaceChange(shortageReason);
    }
}

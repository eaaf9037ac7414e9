using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Node.Workers;

/// <summary>
/// Wraps a state machine whose disk may fill up. A batch that finds the disk full waits for space. While space is short, commands that need more are
/// rejected, and checkpoints are requested, because each checkpoint frees the space of the previous one.
/// </summary>
/// <param name="machine">The state machine.</param>
/// <param name="host">Provides the clock and the apply threads, and logs a shortage.</param>
/// <param name="betweenBatches">Runs an action between two batches.</param>
/// <param name="checkpoint">Requests a checkpoint.</param>
internal sealed class MachineDiskSpace(ISpaceAwareMachine machine, HostServices host, Action<Action> betweenBatches, Action checkpoint)
    : IStateMachine, IDisposable
{
    private static readonly TimeSpan LookPause = TimeSpan.FromSeconds(0.5);

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stopping = new();
    private ITimer? _timer;
    private int _isAsked;
    private bool _isWaiting; // the current batch found the disk full
    private volatile bool _isShort;

    /// <summary>Whether space is short, so that only commands that free space are accepted.</summary>
    public bool IsShort => _isShort;

    /// <summary>Whether a batch that finds the disk full fails instead of waiting.</summary>
    public bool IsStopping => _stopping.IsCancellationRequested;

    public LogPosition Applied => machine.Applied;

    public LogPosition Durable => machine.Durable;

    public bool CheckpointDue => machine.CheckpointDue;

    /// <inheritdoc cref="ISpaceAwareMachine.MakesRoom"/>
    public bool MakesRoom(ReadOnlyMemory<byte> command) => machine.MakesRoom(command);

    public void Apply(ReadOnlySpan<Command> commands, ICommandResults results)
    {
        machine.Apply(commands, results);
        // While space is short, the timer checks instead, because querying the device for every batch would be slow.
        if (!_isShort || _isWaiting)
            Look();
        _isWaiting = false;
    }

    /// <summary>Reports that a batch has found the disk full. Completes on an apply thread when it is time to retry the batch.</summary>
    public ValueTask WaitForRoomAsync(StorageFullException full)
    {
        Tell(full.Message);
        checkpoint();
        _isWaiting = true;
        return host.ApplyThreads.PauseAsync(LookPause, host.Time, _stopping.Token);
    }

    public void Checkpoint() => machine.Checkpoint();

    /// <summary>
    /// Asks the state machine to free what it can and then to checkpoint, which frees more and allows the log before it to be released.
    /// </summary>
    public void MakeRoom()
    {
        // A batch may be waiting for space, so queue at most one of these behind it.
        if (Interlocked.Exchange(ref _isAsked, 1) == 0)
            betweenBatches(MakeRoomNow);
    }

    /// <summary>Stops waiting for space. From now on, a batch that finds the disk full fails.</summary>
    public void Dispose()
    {
        _stopping.Cancel();
        lock (_gate)
            _timer?.Dispose();
    }

    private void MakeRoomNow()
    {
        Volatile.Write(ref _isAsked, 0);
        machine.MakeRoom();
        if (_isShort)
            Look();
        checkpoint();
    }

    private void Look()
    {
        if (machine.KeepHeadroom())
        {
            Tell(null);
            return;
        }
        Tell("the state machine's file cannot grow enough for the writes in flight");
        lock (_gate)
        {
            _timer?.Dispose();
            _timer = IsStopping ? null : host.Time.CreateTimer(
                static room => ((MachineDiskSpace)room!).MakeRoom(), this, LookPause, Timeout.InfiniteTimeSpan);
        }
    }

    private void Tell(string? full)
    {
        if (_isShort == full is not null)
            return;
        _isShort = full is not null;
        host.TellOfShortage(full);
    }
}

using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Node.Workers;

/// <summary>
/// Applies to a machine whose disk may be full: a batch that finds no room waits for some, and while little is left nothing new is taken that
/// needs any. Meanwhile checkpoints are asked for, as they free what only the one before needs.
/// </summary>
/// <param name="machine">The machine.</param>
/// <param name="host">Provides the clock and the apply threads, and logs a shortage.</param>
/// <param name="betweenBatches">Has work done between two batches.</param>
/// <param name="checkpoint">Asks for a checkpoint.</param>
internal sealed class MachineDiskSpace(ISpaceAwareMachine machine, HostServices host, Action<Action> betweenBatches, Action checkpoint)
    : IStateMachine, IDisposable
{
    private static readonly TimeSpan LookPause = TimeSpan.FromSeconds(0.5);

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stopping = new();
    private ITimer? _timer;
    private int _isAsked;
    private bool _isWaiting;     // the batch in hand found no room
    private volatile bool _isShort;

    /// <summary>Whether only commands are to be taken that make room.</summary>
    public bool IsShort => _isShort;

    /// <summary>Whether a batch that finds no room fails instead of waiting.</summary>
    public bool IsStopping => _stopping.IsCancellationRequested;

    public LogPosition Applied => machine.Applied;

    public LogPosition Durable => machine.Durable;

    public bool CheckpointDue => machine.CheckpointDue;

    /// <inheritdoc cref="ISpaceAwareMachine.MakesRoom"/>
    public bool MakesRoom(ReadOnlyMemory<byte> command) => machine.MakesRoom(command);

    public void Apply(ReadOnlySpan<Command> commands, ICommandResults results)
    {
        machine.Apply(commands, results);
        // While there is little room the timer looks: to ask the device with every batch would take long.
        if (!_isShort || _isWaiting)
            Look();
        _isWaiting = false;
    }

    /// <summary>Reports that a batch has found no room. Completes on an apply thread when it is time to try the batch again.</summary>
    public ValueTask WaitForRoomAsync(StorageFullException full)
    {
        Tell(full.Message);
        checkpoint();
        _isWaiting = true;
        return host.ApplyThreads.PauseAsync(LookPause, host.Time, _stopping.Token);
    }

    public void Checkpoint() => machine.Checkpoint();

    /// <summary>
    /// Has the machine give back soon what it can, and make a checkpoint, which frees more and lets the log give up what came before it.
    /// </summary>
    public void MakeRoom()
    {
        // A batch may be waiting for room: then this waits behind it, once.
        if (Interlocked.Exchange(ref _isAsked, 1) == 0)
            betweenBatches(MakeRoomNow);
    }

    /// <summary>Ends the waiting: a batch that finds no room fails from now on.</summary>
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

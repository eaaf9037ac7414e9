using RaftKv.Node.Driver;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;

namespace RaftKv.Node.Workers;

/// <summary>One group's machine with all that works on it: batches, checkpoints, digests of its state, and its state for other members.</summary>
internal sealed class GroupMachine
{
    private readonly IStateMachine _machine;
    private readonly Scheduler _scheduler;
    private readonly ILogSink _log;
    private readonly StatusPublisher _publisher;
    private readonly Action<NodeInput> _post;
    private readonly SliceWorker? _slices;
    private readonly ApplyQueue _queue;

    /// <summary>Puts the parts together; nothing of them runs yet.</summary>
    /// <param name="machine">The machine.</param>
    /// <param name="options">How the node is set up.</param>
    /// <param name="host">Lends the threads.</param>
    /// <param name="log">Notes when the machine's state is not to be trusted.</param>
    /// <param name="publisher">Tells how far the machine is, and who the members are.</param>
    /// <param name="timer">Hears what is committed.</param>
    /// <param name="post">Takes what the driver must know.</param>
    public GroupMachine(
        IStateMachine machine, RaftNodeOptions options, HostServices host, ILogSink log, StatusPublisher publisher, CommitTimer timer,
        Action<NodeInput> post)
    {
        (_machine, _scheduler, _log, _publisher, _post) = (machine, host.Scheduler, log, publisher, post);
        _slices = machine is IAttestedMachine attested ? new SliceWorker(host, attested, post, Fail) : null;
        Room = machine is ISpaceAwareMachine aware
            ? new MachineDiskSpace(aware, host, work => _queue!.DoBetween(work), () => _queue!.RequestCheckpoint())
            : null;
        IStateMachine applied = options.Probe?.Intercept(Room ?? machine) ?? Room ?? machine;
        Applier = new CommandApplier(
            applied, options.NodeId, session: 0, machine.Applied.Index, options.Formats, _slices is { } slices ? slices.Open : null);
        _queue = new ApplyQueue(host, machine, Applier, _slices, Room, timer, post, FailMachine) { IsRepairable = IsRepairable };
    }

    public LogPosition Applied => _machine.Applied;

    public LogPosition Durable => _machine.Durable;

    /// <summary>Whether the members' states can be compared.</summary>
    public bool IsAttested => _slices is not null;

    /// <summary>Whether it gives its state to other members.</summary>
    public bool GivesState => _machine is ISnapshotMachine;

    /// <inheritdoc cref="IDamageAwareMachine.Damage"/>
    public StorageCorruptException? Damage => (_machine as IDamageAwareMachine)?.Damage;

    /// <inheritdoc cref="ApplyQueue.IsHalted"/>
    public bool IsHalted => _queue.IsHalted;

    /// <summary>Applies the commands; each driver begins with it.</summary>
    public CommandApplier Applier { get; }

    /// <summary>Takes the driver's work.</summary>
    public IApplySink Sink => _queue;

    /// <summary>Looks after room on the disk; null for a machine that knows nothing of that.</summary>
    public MachineDiskSpace? Room { get; }

    /// <summary>Pages of committed entries that wait for the machine.</summary>
    public int Waiting => _queue.Waiting;

    /// <inheritdoc cref="ApplyQueue.Begin"/>
    public IQuickWork? BeginApply(bool isAwaited) => _queue.Begin(isAwaited, hasRoom: Room is not { IsShort: true });

    /// <summary>Has the machine take less of the disk, and need less of the log.</summary>
    public void MakeRoom()
    {
        if (Room is null)
            _queue.RequestCheckpoint();
        else
            Room.MakeRoom();
    }

    /// <inheritdoc cref="ICarriedGroup.OpenSnapshotAsync"/>
    public async Task<ISnapshotReader?> OpenSnapshotAsync(LogPosition atLeast)
    {
        IMachineSnapshot? snapshot = await _queue.OpenSnapshotAsync().ConfigureAwait(true);
        if (snapshot is not null && snapshot.Position.Index < atLeast.Index)
        {
            snapshot.Dispose();
            snapshot = await OpenNewerAsync(atLeast).ConfigureAwait(true);
        }
        if (snapshot is null)
            return null;
        ServedSnapshot served = new(snapshot, _scheduler.NextRandom(), _post);
        _post(served);
        return await served.Admitted.ConfigureAwait(true);
    }

    /// <summary>Ends all work. The machine's own code runs in it: when it throws, the rest is stopped all the same.</summary>
    public async Task StopAsync()
    {
        Room?.Dispose();
        try
        {
            await _queue.StopAsync().ConfigureAwait(true);
        }
        finally
        {
            if (_slices is not null)
                await _slices.StopAsync().ConfigureAwait(true);
        }
    }

    // A member whose state is rebuilt may have given up more of its log than the last checkpoint here reaches to.
    private async Task<IMachineSnapshot?> OpenNewerAsync(LogPosition atLeast)
    {
        if (_publisher.Status.Applied < atLeast.Index)
            return null;
        await _queue.CheckpointAsync().ConfigureAwait(true);
        IMachineSnapshot? snapshot = await _queue.OpenSnapshotAsync().ConfigureAwait(true);
        if (snapshot is null || snapshot.Position.Index >= atLeast.Index)
            return snapshot;
        snapshot.Dispose();
        return null;
    }

    private void Fail(Exception met) => _post(new FaultInput(StopReasons.From(met)));

    // The driver finds the damage with its next tick, and rebuilds the state.
    private bool IsRepairable(Exception met) => met.GetBaseException() is StorageCorruptException && Damage is not null
        && RepairCoordinator.CanRebuild(_publisher.Status.Raft.Configuration, _publisher.Status.NodeId);

    // The next start gets the state from another member, if there is one that keeps any.
    private void FailMachine(Exception met)
    {
        Configuration members = _publisher.Status.Raft.Configuration;
        bool isDamaged = met.GetBaseException() is StorageCorruptException;
        bool hasOthers = members.Members().Any(member => member != _publisher.Status.NodeId && !members.IsWitness(member));
        if (isDamaged && hasOthers && GivesState)
            _log.Distrust();
        Fail(met);
    }
}

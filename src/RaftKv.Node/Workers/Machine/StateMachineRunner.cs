using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Attestation;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;

namespace RaftKv.Node.Workers;

/// <summary>One group's state machine and its workers, which apply batches, write checkpoints, compute digests and serve snapshots.</summary>
internal sealed class StateMachineRunner
{
    private readonly IStateMachine _machine;
    private readonly ILogSink _logSink;
    private readonly NodeStatusPublisher _publisher;
    private readonly Action<NodeInput> _postInput;
    private readonly StateDigestWorker? _digestWorker;
    private readonly ApplyQueue _applyQueue;
    private readonly OutgoingSnapshotProvider? _snapshotProvider;

    /// <summary>Assembles the parts without starting them.</summary>
    /// <param name="machine">The state machine.</param>
    /// <param name="options">The node's options.</param>
    /// <param name="host">Provides the threads.</param>
    /// <param name="logSink">Records that the state is untrusted.</param>
    /// <param name="publisher">Provides the applied index and the members.</param>
    /// <param name="commitLatencyTracker">Is notified of committed entries.</param>
    /// <param name="postInput">Posts an input to the driver.</param>
    public StateMachineRunner(
        IStateMachine machine, RaftNodeOptions options, HostServices host, ILogSink logSink, NodeStatusPublisher publisher,
        CommitLatencyTracker commitLatencyTracker,
        Action<NodeInput> postInput)
    {
        (_machine, _logSink, _publisher, _postInput) = (machine, logSink, publisher, postInput);
        _digestWorker = machine is IAttestedMachine hashableMachine ? new StateDigestWorker(host, hashableMachine, postInput, PostFault) : null;
        DiskSpaceGuard = machine is ISpaceAwareMachine spaceAwareMachine
            ? new DiskSpaceGuardedMachine(
                spaceAwareMachine, host, work => _applyQueue!.RunBetweenBatches(work), () => _applyQueue!.RequestCheckpoint())
            : null;
        IStateMachine wrappedMachine = options.TestHooks?.Intercept(DiskSpaceGuard ?? machine) ?? DiskSpaceGuard ?? machine;
        Applier = new CommandApplier(
            wrappedMachine, options.NodeId, session: 0, machine.Applied.Index, options.SupportedLogFormats,
            _digestWorker is { } digestWorker ? digestWorker.OpenSlice : null);
        _applyQueue = new ApplyQueue(host, machine, Applier, _digestWorker, DiskSpaceGuard, commitLatencyTracker, postInput, OnStateMachineError)
        {
            IsRepairable = IsRepairable,
        };
        _snapshotProvider = machine is ISnapshotMachine snapshotMachine
            ? new OutgoingSnapshotProvider(snapshotMachine, host, _applyQueue, publisher, postInput, PostFault)
            : null;
    }

    /// <inheritdoc cref="ApplyQueue.InitialPosition"/>
    public LogPosition InitialPosition => _applyQueue.InitialPosition;

    /// <inheritdoc cref="ApplyQueue.DurablePosition"/>
    public LogPosition DurablePosition => _applyQueue.DurablePosition;

    /// <summary>Whether the members' states can be compared.</summary>
    public bool SupportsConsistencyChecks => _digestWorker is not null;

    /// <summary>Whether the state machine supports snapshots.</summary>
    public bool SupportsSnapshots => _machine is ISnapshotMachine;

    /// <summary>Whether the state machine is known to write checkpoints.</summary>
    public bool WritesCheckpoints => SupportsSnapshots || DurablePosition != LogPosition.Zero;

    /// <inheritdoc cref="IStoreIntegrity.DetectedCorruption"/>
    public StorageCorruptException? StateCorruptionError => (_machine as IStoreStateMachine)?.Integrity.DetectedCorruption;

    /// <inheritdoc cref="ApplyQueue.IsHaltedForRepair"/>
    public bool IsHaltedForRepair => _applyQueue.IsHaltedForRepair;

    /// <summary>Applies the commands. It is reset for each new driver.</summary>
    public CommandApplier Applier { get; }

    /// <summary>Accepts the driver's work.</summary>
    public IApplySink ApplySink => _applyQueue;

    /// <summary>Manages disk space, or null if the state machine is not space-aware.</summary>
    public DiskSpaceGuardedMachine? DiskSpaceGuard { get; }

    /// <summary>Pages of committed entries that wait for the machine.</summary>
    public int ApplyQueueLength => _applyQueue.QueueLength;

    /// <inheritdoc cref="ApplyQueue.ScheduleOrReturnApplyWork"/>
    public IInlinableWorkItem? ScheduleOrReturnApplyWork(bool isNeededNow) =>
        _applyQueue.ScheduleOrReturnApplyWork(isNeededNow, hasDiskSpace: DiskSpaceGuard is not { LacksHeadroom: true });

    /// <summary>Asks the state machine to free disk space and to checkpoint, so that more of the log can be released.</summary>
    public void ReclaimDiskSpace()
    {
        if (DiskSpaceGuard is null)
            _applyQueue.RequestCheckpoint();
        else
            DiskSpaceGuard.ReclaimDiskSpace();
    }

    /// <inheritdoc cref="ApplyQueue.HasOutgrownCheckpoint"/>
    public bool HasOutgrownCheckpoint(long assumedCheckpointBytes) => _applyQueue.HasOutgrownCheckpoint(assumedCheckpointBytes);

    /// <inheritdoc cref="ApplyQueue.RequestCheckpoint"/>
    public void RequestCheckpoint() => _applyQueue.RequestCheckpoint();

    /// <inheritdoc cref="ApplyQueue.CheckpointAsync"/>
    public Task CheckpointAsync() => _applyQueue.CheckpointAsync();

    /// <summary>Empties the key-value store. The files of other state machines can be deleted only while they are closed.</summary>
    public Task DiscardStoreAsync() =>
        _machine is IStoreStateMachine store ? _applyQueue.DiscardStateAsync(store.Erasure.DiscardState) : Task.CompletedTask;

    /// <inheritdoc cref="IHostedGroup.OpenSnapshotAsync"/>
    public Task<ISnapshotReader?> OpenSnapshotAsync(LogPosition minimumPosition) =>
        _snapshotProvider?.OpenAsync(minimumPosition) ?? Task.FromResult<ISnapshotReader?>(null);

    /// <summary>Opens a snapshot that includes every applied command; see <see cref="OutgoingSnapshotProvider.OpenForBackupAsync"/>.</summary>
    public Task<OutgoingSnapshotReader?> OpenBackupSnapshotAsync() =>
        _snapshotProvider!.OpenForBackupAsync(LogIndex.Max(Applier.LastCommandIndex, InitialPosition.Index));

    /// <summary>Stops all workers. They run the state machine's code, so one may throw; the rest are still stopped.</summary>
    public async Task StopAsync()
    {
        DiskSpaceGuard?.Dispose();
        try
        {
            await _applyQueue.StopAsync().OnExecutor();
        }
        finally
        {
            if (_snapshotProvider is not null)
                await _snapshotProvider.StopAsync().OnExecutor();
            (_machine as InMemoryStateMachine)?.Close();
            if (_digestWorker is not null)
                await _digestWorker.StopAsync().OnExecutor();
        }
    }

    private void PostFault(Exception error) => _postInput(new FaultInput(NodeErrorFactory.FromWorkerException(error)));

    // The driver finds the damage with its next tick, and rebuilds the state.
    private bool IsRepairable(Exception error) => error.GetBaseException() is StorageCorruptException && StateCorruptionError is not null
        && StateDivergenceDetector.HasOtherVoterWithData(_publisher.Status.Raft.Configuration, _publisher.Status.NodeId);

    // Marks a damaged state as untrusted, so that the next start fetches a snapshot, provided that another member stores data.
    private void OnStateMachineError(Exception error)
    {
        Configuration configuration = _publisher.Status.Raft.Configuration;
        bool isDamaged = error.GetBaseException() is StorageCorruptException;
        bool hasOtherDataMembers = configuration.Members().Any(member => member != _publisher.Status.NodeId && !configuration.IsWitness(member));
        if (isDamaged && hasOtherDataMembers && SupportsSnapshots)
            _logSink.Distrust();
        PostFault(isDamaged && !hasOtherDataMembers && StateCorruptionError is not null ? NodeErrorFactory.OnlyCopyDamaged(error) : error);
    }
}

using RaftKv.Node;
using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Transport;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Raft.Messages;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Testing.Disk;
using RaftKv.Testing.Network;

namespace RaftKv.Testing.World;

/// <summary>
/// A complete member on the simulation's thread: the production runtime, log and state machine, with a disk that survives crashes. Writing and
/// applying take virtual time, so a crash can interrupt them.
/// </summary>
internal sealed class SimulatedNode : ISimulatedNetworkMember
{
    private readonly SimulatedCluster _cluster;
    private readonly SplittableRandom _random;
    private readonly bool _isInitialMember;
    private SimulatedProcess? _process;
    private (SimulatedDisk Disk, long Incarnation)? _unmountedDisk;
    private bool _joinsExistingCluster;
    private long _replacementDiskCount;
    private long _shutdownBootNumber;
    private long _stopBootNumber;

    internal SimulatedNode(SimulatedCluster cluster, NodeId id, bool isInitialMember, SplittableRandom random)
    {
        _isInitialMember = isInitialMember;
        _cluster = cluster;
        Formats = cluster.Options.Formats;
        _random = random;
        Id = id;
        Disk = new SimulatedDisk(random.Fork("disk"));
        Conditions = new NodeConditions
        {
            TickMicros = cluster.Options.TickMicros * (98 + random.Next(5)) / 100,
            DiskMicrosMax = cluster.Options.DiskMicrosMax,
        };
    }

    /// <summary>The member's ID.</summary>
    public NodeId Id { get; }

    /// <summary>Whether a scenario has started this node to be a witness. Clients do not use it, and it has no state to compare.</summary>
    internal bool IsWitness { get; set; }

    /// <summary>The member's <see cref="MemberOptionsBase.LogDirectory"/> from its next start on: an existing folder of its disk, or null.</summary>
    internal string? LogDirectory { get; set; }

    /// <inheritdoc cref="INodeTestHooks.IgnoresDataGaps"/>
    internal bool IgnoresDataGaps { get; set; }

    /// <summary>Whether the member responds to renewals as release 0.10 does, so that no holder asks it to check a key.</summary>
    internal bool ChecksNoHoldKeys { get; set; }

    /// <summary>The member's disk; it outlives crashes.</summary>
    public SimulatedDisk Disk { get; private set; }

    /// <summary>Whether the member runs.</summary>
    public bool IsUp => _process is not null;

    /// <summary>The driver of the current process, or null while the member is down.</summary>
    public NodeDriver? Driver => _process?.Driver;

    /// <summary>The state machine of the current process, or null while the member is down.</summary>
    public IStateMachine? Machine => _process?.Machine;

    /// <summary>The member's clock and the speed of its disk, which may be changed at any time.</summary>
    public NodeConditions Conditions { get; }

    /// <summary>The log formats that the member supports from its next start on.</summary>
    /// <value>Default <see cref="SimulatedClusterOptions.Formats"/>.</value>
    public LogFormatRange Formats { get; set; }

    /// <summary>The member as an <see cref="IRaftNode"/>, valid until it stops. Null while the member is down.</summary>
    public IRaftNode? Requests => _process?.RaftNode;

    /// <summary>Whether the member runs and neither faulted nor stopped.</summary>
    public bool IsWorking => Driver is { StopReason: null };

    /// <summary>The storage error that made the last start fail. Null if the start succeeded, or was interrupted by a power failure.</summary>
    public StorageException? StartFailure { get; private set; }

    /// <summary>With <c>Peers</c>, the replica's zone.</summary>
    internal string? Zone { get; init; }

    /// <summary>Whether the replica and its volume are gone permanently. It cannot be started again.</summary>
    internal bool IsRetired { get; private set; }

    /// <summary>The replica that takes this one's place in a scenario's later steps, or null.</summary>
    internal SimulatedNode? Successor { get; set; }

    /// <summary>The transport of the current process, if the cluster uses <c>Peers</c>.</summary>
    internal SimulatedPeersTransport? PeersTransport => _process?.Transport as SimulatedPeersTransport;

    /// <summary>Whether the application in the current process has begun a graceful shutdown.</summary>
    internal bool IsShuttingDown => IsUp && _shutdownBootNumber == BootNumber;

    /// <summary>Whether the current process is leaving gracefully, because its application shuts down or through <see cref="Stop"/>.</summary>
    internal bool IsLeaving => IsShuttingDown || (IsUp && _stopBootNumber == BootNumber);

    /// <summary>Whether the application is shutting down, and has not begun to stop its member.</summary>
    internal bool IsServingDuringShutdown { get => field && IsShuttingDown; set; }

    /// <summary>How many graceful shutdowns the application has begun.</summary>
    internal int ShutdownCount { get; private set; }

    /// <summary>How often a leader has decided to remove the member.</summary>
    internal int AutomaticRemovalCount { get; set; }

    /// <summary>When the current or last process started.</summary>
    internal long StartedAtMicros { get; private set; }

    internal int ArmedTimerCount => _process?.Scheduler.ArmedTimerCount ?? 0;

    internal RaftCore? Core => _process?.Core;

    internal RaftNodeOptions? ProcessOptions => _process?.Options;

    internal IReadOnlyList<NodeId> DialedPeers => _process?.Transport.Peers ?? [];

    internal ClusterIdentityTracker? IdentityTracker => _process?.IdentityTracker;

    internal IReadOnlyList<ExtraRaftGroupWorkload> ExtraGroups => _process?.ExtraGroups ?? [];

    internal HostGroupTable? HostGroups => _process?.HostGroups;

    internal HostRuntime? Runtime => _process?.Runtime;

    /// <summary>Whether the member's log is in a <see cref="SimulatedLogStore"/>.</summary>
    internal bool UsesCustomLogStore => _cluster.Options.UsesCustomLogStores && Id.Value % 3 != 0;

    /// <summary>Until this time, proposals to the member are rejected as busy, or time out with an unknown outcome.</summary>
    internal long OverloadedUntilMicros { get; set; }

    /// <summary>Whether the last snapshot that the node installed does not list it as a member.</summary>
    internal bool InstalledSnapshotAsNonMember { get; set; }

    internal bool IsPaused => _process is { IsPaused: true };

    /// <summary>
    /// Whether the member knows that its state has diverged, and has not been rebuilt yet. It must then serve nothing from that state.
    /// </summary>
    internal bool IsAwaitingRebuild { get; set; }

    /// <summary>Called just before the member installs another member's snapshot.</summary>
    internal Action? BeforeSnapshotInstall { get; set; }

    /// <summary>If set, transforms each command before the state machine sees it. The log and the checks keep the original.</summary>
    internal Func<Command, Command>? CommandCorruptor { get; set; }

    /// <summary>The number of running actions whose results are trusted. <see cref="CommandCorruptor"/> is postponed until they have ended.</summary>
    internal int CorruptionBlockingActionCount { get; set; }

    /// <summary>The last exception that the state machine threw while applying commands.</summary>
    internal Exception? LastApplyException { get; set; }

    /// <summary>The last entry of the batch that the member has applied last.</summary>
    internal LogIndex LastBatchEnd { get; set; }

    /// <summary>Whether the member was ever asked to stop gracefully. It is never reset, because a leader may learn of the stop late.</summary>
    internal bool WasStopRequested { get; private set; }

    /// <summary>Counts starts and ends of the member's process.</summary>
    internal long BootNumber { get; private set; }

    /// <summary>The identity of the member's disk, as read at the last start. It is 0 for a new disk that was never opened.</summary>
    internal long DiskIncarnation { get; set; }

    /// <summary>The formats that the current process supports, or null while the member is down.</summary>
    internal LogFormatRange? FormatsIfUp => IsUp ? ProcessSupportedFormats : null;

    /// <summary>Raised when the member's process is gone, after its pending requests have been failed.</summary>
    internal event Action? ProcessExited;

    /// <summary>The formats that the current or last process supports.</summary>
    internal LogFormatRange ProcessSupportedFormats { get; private set; } = LogFormatRange.First;

    /// <summary>The pool for the process's proposals; see <see cref="SimulatedProcess.EnvelopePool"/>.</summary>
    internal EnvelopePool? EnvelopePool => _process?.EnvelopePool;

    bool ISimulatedNetworkMember.ServesSnapshots => _process is { ServesSnapshots: true };

    /// <summary>Starts the member from its disk. If the power fails during the start, the member stays down.</summary>
    public void Start()
    {
        if (IsUp || IsRetired)
            return;
        try
        {
            RunDiskWork(StartProcess);
        }
        finally
        {
            // A failed start ends the process, which releases its files for the next start.
            if (!IsUp)
            {
                Disk.Kill();
                _cluster.PeerDirectory?.Unregister(Id);
            }
        }
    }

    /// <summary>Cuts the member's power. It stops immediately, and unflushed data may be lost.</summary>
    public void Crash()
    {
        EndProcess("crash");
        Disk.Crash();
    }

    /// <summary>Kills the member's process without a power failure: unflushed data is kept, and its connections are closed and refused.</summary>
    public void Kill()
    {
        bool wasUp = IsUp;
        EndProcess("kill");
        Disk.Kill();
        long bootNumber = BootNumber;
        foreach (SimulatedNode other in _cluster.Nodes.Where(other => wasUp && other != this))
            _cluster.Network.CloseConnectionOnExit(Id, other.Id, () => BootNumber == bootNumber);
    }

    /// <summary>
    /// Begins a graceful stop of a running member. When <see cref="NodeDriver.StopReason"/> is set, call <see cref="Crash"/> to take it down before
    /// you restart it.
    /// </summary>
    public void Stop()
    {
        WasStopRequested |= IsUp;
        _stopBootNumber = BootNumber;
        _process?.Discovery?.BeginStop();
        _process?.HandleInputNow(StopInput.Instance);
    }

    /// <summary>Ends the process of a stopped member gracefully, after closing its log.</summary>
    public void Exit()
    {
        if (_process is { } process && !IsWorking)
            RunDiskWork(process.CloseLog);
        Kill();
    }

    /// <summary>Pauses the member's process. It handles no messages or ticks until <see cref="Resume"/>.</summary>
    public void Pause() => _process?.Pause();

    /// <summary>Resumes a paused member, and delivers the waiting messages.</summary>
    public void Resume() => _process?.Resume();

    /// <summary>Sets the member's clock forward. The skipped ticks are delivered immediately.</summary>
    /// <param name="ticks">The number of ticks to skip.</param>
    public void JumpClock(int ticks)
    {
        _cluster.TraceEvent(Id, "jump", ticks);
        Conditions.WallClockAheadMicros += ticks * _cluster.Options.TickMicros;
        for (int i = 0; i < ticks && _process is { IsPaused: false } process; i++)
            process.HandleInputNow(TickInput.Instance);
    }

    /// <summary>Resumes the writes of a hung disk.</summary>
    public void EndHang() => Conditions.DiskHangs = false;

    /// <summary>Takes the member down and erases its disk, including its votes.</summary>
    /// <param name="waits">
    /// Whether the member waits to learn its cluster at the next start. This is required if a quorum of the initial members is empty.
    /// Default false, which starts it as it was first started.
    /// </param>
    public void Wipe(bool waits = false)
    {
        _joinsExistingCluster = waits;
        Crash();
        Disk = new SimulatedDisk(_random.Fork($"disk {++_replacementDiskCount}")) { Faults = Disk.Faults };
        DiskIncarnation = 0;
        _cluster.InvariantChecker.OnDiskWiped(Id);
    }

    /// <summary>Proposes a command at this member, which must be up.</summary>
    public SimulatedProposal Propose(ReadOnlySpan<byte> payload)
    {
        SimulatedProposal proposal = new(payload, EnvelopePool);
        _process?.HandleInputNow(proposal);
        return proposal;
    }

    /// <summary>Asks for a linearizable read at this member, which must be up.</summary>
    /// <param name="serve">Reads the state machine. It is called as soon as the member has caught up.</param>
    public SimulatedRead Read(Action serve)
    {
        SimulatedRead read = new(serve);
        _process?.HandleInputNow(read);
        return read;
    }

    /// <summary>Requests a leadership transfer on this member, which must be running.</summary>
    /// <param name="target">The new leader, or null for the member with the most complete log.</param>
    public SimulatedTransfer TransferLeadership(NodeId? target = null)
    {
        SimulatedTransfer transfer = new(target);
        _process?.HandleInputNow(transfer);
        return transfer;
    }

    /// <summary>Requests a membership change on this member, which must be running.</summary>
    public SimulatedMembership Change(MembershipChange change)
    {
        SimulatedMembership request = new(change);
        _process?.HandleInputNow(request);
        return request;
    }

    /// <summary>
    /// Takes the member down and gives it an empty disk, as when its volume is not mounted. The next call restores the original disk.
    /// </summary>
    internal void SwapVolume()
    {
        Crash();
        if (_unmountedDisk is { } originalDisk)
        {
            ((Disk, DiskIncarnation), _unmountedDisk) = (originalDisk, null);
            return;
        }
        _unmountedDisk = (Disk, DiskIncarnation);
        (Disk, DiskIncarnation) = (new SimulatedDisk(_random.Fork($"disk {++_replacementDiskCount}")) { Faults = Disk.Faults }, 0);
    }

    /// <summary>Takes the member down, and replaces the content of its disk with the given files.</summary>
    internal void RestoreDisk(IReadOnlyDictionary<string, byte[]> files)
    {
        long incarnation = DiskIncarnation;
        Wipe(_joinsExistingCluster);
        foreach ((string path, byte[] content) in files)
            Disk.WriteFile(path, content);
        DiskIncarnation = incarnation;
    }

    /// <summary>Takes the member down, and deletes the files in a folder of its disk.</summary>
    internal void DeleteFiles(string folder)
    {
        Crash();
        // The planned faults are meant for the member's own operations.
        (Func<DiskOperation, DiskFault>? faults, Disk.Faults) = (Disk.Faults, null);
        using (IStorageDirectory directory = Disk.Root.OpenDirectory(folder))
            directory.DeleteMatchingDurably(static _ => true);
        Disk.Faults = faults;
    }

    /// <summary>Announces that the application has begun to shut down.</summary>
    internal void BeginDrain(long graceTicks) => PostInput(new ApplicationDrainStartedInput(graceTicks));

    /// <summary>Reports that the application has drained. The task completes when the member may be stopped.</summary>
    internal Task EndDrain()
    {
        ApplicationDrainedInput drained = new();
        PostInput(drained);
        return drained.WhenSafeToClose;
    }

    /// <summary>Records that the application has begun a graceful shutdown.</summary>
    internal void MarkShuttingDown() =>
        (_shutdownBootNumber, WasStopRequested, IsServingDuringShutdown, ShutdownCount) = (BootNumber, true, true, ShutdownCount + 1);

    /// <summary>Removes the replica and its volume permanently.</summary>
    internal void Retire()
    {
        Wipe();
        IsRetired = true;
        _cluster.TraceEvent(Id, "is gone permanently");
    }

    /// <summary>If the settings list only this member, returns the identity of a member that has data and dials this one. Otherwise null.</summary>
    internal ClusterIdentityTracker? FindDialingMember() => _cluster.Options is not { Members: 1, Peers: null }
        ? null
        : _cluster.Nodes.FirstOrDefault(other => other is { IsWorking: true, IsPaused: false } && other._process!.Transport.Peers.Contains(Id)
            && !_cluster.Network.IsCut(other.Id, Id) && other._process.IdentityTracker.ExistingClusterMessage is not null)
            ?._process!.IdentityTracker;

    /// <inheritdoc cref="SimulatedProcess.RunOrDefer"/>
    internal void RunInProcess(Action work) => _process?.RunOrDefer(work);

    /// <summary>Passes an input to the driver. A paused member gets it when it resumes.</summary>
    internal void PostInput(NodeInput input) => _process?.PostInput(input);

    void ISimulatedNetworkMember.PostInput(NodeInput input) => PostInput(input);

    void ISimulatedNetworkMember.PostInput(GroupId group, NodeInput input) => _process?.PostInput(group, input);

    void ISimulatedNetworkMember.Receive(Message message) => _process?.Receive(message);

    void ISimulatedNetworkMember.ReceiveUrgentCopy(Message message) => _process?.ReceiveUrgentCopy(message);

    void ISimulatedNetworkMember.ReceiveDatagram(NodeId from, GroupId group, ReadOnlyMemory<byte> datagram) =>
        _process?.ReceiveDatagram(from, group, datagram);

    void ISimulatedNetworkMember.CountBytes(int bytes) => _process?.Runtime.Links.CountBytes(bytes);

    void ISimulatedNetworkMember.OpenSnapshot(GroupId group, LogPosition atLeast, Action<ISnapshotReader?> onOpened, Action onFailed) =>
        _process!.OpenSnapshot(group, atLeast, onOpened, onFailed);

    void ISimulatedNetworkMember.RunDiskReadForPeer(Action work)
    {
        if (IsUp)
            RunDiskWork(work);
    }

    /// <summary>
    /// Runs work that uses the disk. If the power fails during it, the member crashes. Any other storage error faults the member as usual.
    /// </summary>
    internal void RunDiskWork(Action work)
    {
        try
        {
            work();
        }
        catch (StorageException e)
        {
            if (Disk.IsOff)
                Crash();
            else if (_process is not { } process)
                RecordStartFailure(e);
            else
                process.HandleInputNow(
                    new FaultInput(new RaftKvException(e.Message, WriteOutcome.NotApplied, null, e) { Error = RaftKvError.Storage }));
        }
        catch (RaftKvException e) when (IsUp)
        {
            if (Disk.IsOff)
                Crash();
            else
                _process!.HandleInputNow(new FaultInput(e));
        }
    }

    private void StartProcess()
    {
        BootNumber++;
        ProcessSupportedFormats = Formats;
        StartFailure = null;
        StartedAtMicros = _cluster.NowMicros;
        // A sole initial member that no member of its grown cluster reaches would bootstrap again. The operator must set JoinsExisting then.
        bool isCutOff = _cluster.Options.Members == 1 && _replacementDiskCount > 0 && _cluster.Nodes.Count > 1 && FindDialingMember() is null;
        SimulatedProcess process = new(
            _cluster, this, _isInitialMember && !_joinsExistingCluster && !isCutOff, _random.Fork($"process {BootNumber}"));
        _process = process;
        process.Start();
    }

    private void EndProcess(string cause)
    {
        if (IsUp)
            _cluster.TraceEvent(Id, cause);
        _process?.Terminate();
        if (_process is not null && ProcessExited is { } onExited)
            _cluster.Events.ScheduleAfter(0, onExited);
        _process = null;
        BootNumber++;
        _cluster.InvariantChecker.OnCrashed(Id);
        _cluster.Network.OnMemberCrashed(Id);
        _cluster.PeerDirectory?.Unregister(Id);
    }

    private void RecordStartFailure(StorageException reason)
    {
        StartFailure = reason;
        _cluster.TraceEvent(Id, $"cannot start: {reason.Message}");
    }
}

using System.Net;
using System.Runtime.CompilerServices;
using RaftKv.Node.Limits;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node;

/// <summary>A running member of one Raft group. It replicates commands and applies them to a state machine. Thread-safe.</summary>
public sealed class RaftNode : IRaftNode, ILocalRaftNode, IAsyncDisposable
{
    private readonly RaftNodeOptions _options;
    private readonly GroupRuntime _runtime;
    private readonly Task<RaftKvException?> _stopped;
    private readonly ClosingSignal _closingSignal;

    internal RaftNode(RaftNodeOptions options, GroupRuntime runtime)
    {
        _options = options;
        _runtime = runtime;
        _stopped = runtime.StatusPublisher.Stopped.ToApplication();
        _closingSignal = new ClosingSignal(_stopped, () => runtime.StatusPublisher.Stopped.IsCompleted);
        MembershipChangeRouter router = new(runtime, runtime.Host.Transport, runtime.Host.Peers, runtime.Host.Clock, options);
        Members = new ClusterMembers(() => Status.Raft, router.ChangeAsync);
    }

    /// <summary>This member's ID.</summary>
    public NodeId NodeId => _options.NodeId;

    /// <summary>Lists and changes the cluster's members.</summary>
    public ClusterMembers Members { get; }

    /// <summary>The node's clock; see <see cref="MemberOptionsBase.TimeProvider"/>.</summary>
    public TimeProvider Time => _runtime.Host.Clock;

    /// <summary>The group's ID. It is 0 unless the node runs in a <see cref="NodeHost"/>.</summary>
    public GroupId Group => _runtime.Id;

    /// <summary>The address that the node listens on, or null if it opened no socket.</summary>
    public IPEndPoint? ListenEndPoint => _runtime.Host.ListenEndPoint;

    /// <summary>The node's status, at most one tick out of date. A change of role or leader shows immediately.</summary>
    public RaftNodeStatus Status => _runtime.StatusPublisher.Status;

    /// <summary>
    /// Describes a conflict that an operator must resolve: a second cluster with this name, or a second process with this member's ID. Null when
    /// none was seen in the last 10 seconds.
    /// </summary>
    public string? Conflict => _runtime.Host.ClusterConflictMessage;

    /// <summary>The leader that this member knows, or null.</summary>
    public NodeId? Leader => Status.Raft.Leader is var leader && leader != NodeId.None ? leader : null;

    /// <summary>Completes when the node has stopped. The result is null if it was disposed, and otherwise the error that stopped it.</summary>
    public Task<RaftKvException?> Stopped => _stopped.WithCurrentStatus();

    /// <summary>
    /// Completes when the state machine has applied everything that this member knew to be committed at its start. This needs no other member. A sole
    /// member first elects itself, and applies its whole log. Entries that were committed just before a crash may be missing until a leader is known.
    /// The task also completes if the node stops, or needs a repair from other members first.
    /// </summary>
    public Task Recovered => _runtime.WhenRecovered;

    internal GroupRuntime Runtime => _runtime;

    bool ILocalRaftNode.IsConfiguredInitialMember => _runtime.IsConfiguredInitialMember;

    /// <summary>Starts a node with an existing state machine, which is in memory or has its own storage.</summary>
    /// <param name="options">The node's options.</param>
    /// <param name="machine">The state machine. The caller disposes of it after the node.</param>
    /// <param name="cancellationToken">Cancels starting.</param>
    /// <exception cref="RaftKvException">The node cannot start; see the message.</exception>
    public static Task<RaftNode> StartAsync(
        RaftNodeOptions options, IStateMachine machine, CancellationToken cancellationToken = default) =>
        StartAsync(options, _ => machine, cancellationToken);

    /// <summary>Starts a node with a state machine that keeps its files in the node's directory.</summary>
    /// <param name="options">The node's options.</param>
    /// <param name="openMachine">
    /// Opens the state machine in the directory <c>store</c>, after the node's directory is locked and verified. The caller disposes of it after the
    /// node, even if starting fails. If it throws <see cref="StorageCorruptException"/> and the state can be rebuilt, the damaged files are renamed
    /// and it is called again.
    /// </param>
    /// <param name="cancellationToken">Cancels starting.</param>
    /// <exception cref="RaftKvException">The node cannot start; see the message.</exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public static async Task<RaftNode> StartAsync(
        RaftNodeOptions options, Func<IStorageDirectory, IStateMachine> openMachine, CancellationToken cancellationToken = default)
    {
        NodeOptionsValidator.ThrowIfInvalid(options);
        ArgumentNullException.ThrowIfNull(openMachine);
        options = options.Copy();
        // Opening reads the whole log, which may take seconds, so it does not run on the caller's thread.
        cancellationToken.ThrowIfCancellationRequested();
        GroupRuntime runtime = await DedicatedThreadContext.RunOnNewThreadAsync(
            "RaftKv opening", () => OpenSingleGroupHost(options, openMachine)).InPlace();
        runtime.Host.Start();
        runtime.Start();
        await runtime.ConfirmStartAsync(cancellationToken).InPlace();
        return new RaftNode(runtime.Host.Options, runtime);
    }

    /// <summary>Replicates and applies a command. Works on every member.</summary>
    /// <param name="payload">The command. It is copied before the call returns.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The state machine's result.</returns>
    /// <exception cref="RaftKvException">
    /// The write failed. <see cref="RaftKvException.Outcome"/> reports whether it may have been applied.
    /// </exception>
    public ValueTask<CommandResult> ProposeAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        StartProposal(payload, ticket: null, completesOnCommit: false, cancellationToken);

    /// <summary>
    /// Replicates a command without waiting for its result. Completes when this member knows that the command is committed, which may be before it is
    /// applied here. Every later linearizable read sees it.
    /// </summary>
    /// <param name="payload">The command. It is copied before the call returns.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <exception cref="RaftKvException">As for <see cref="ProposeAsync"/>.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public async ValueTask CommitAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        await StartProposal(payload, ticket: null, completesOnCommit: true, cancellationToken).InPlace();
    }

    /// <summary>
    /// Completes when the local state machine has applied every write that was acknowledged before the call. Reading it is then linearizable (Raft
    /// thesis 6.4). Works on every member.
    /// </summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RaftKvException">No leader confirmed the read before the deadline, or the node stopped.</exception>
    public ValueTask ReadBarrierAsync(CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        return NodeRequestTracer.IsEnabled ? TraceReadBarrier(cancellationToken) : StartReadBarrier(cancellationToken);
    }

    /// <summary>
    /// Writes a backup of the state machine, which includes every write that was acknowledged before the call. Works on every member that stores
    /// data, and needs a quorum. <see cref="ClusterRecovery.Restore"/> starts a new cluster from it.
    /// </summary>
    /// <param name="destination">Receives the backup. It need not seek. It is flushed, but neither synced to disk nor closed.</param>
    /// <param name="cancellationToken">Cancels the backup. A partly written backup cannot be restored.</param>
    /// <returns>The last command that the backup includes.</returns>
    /// <remarks>If the state machine's snapshot is too old, the node writes a checkpoint first. Commands do not wait for the destination.</remarks>
    /// <exception cref="NotSupportedException">The state machine is not an <see cref="ISnapshotMachine"/>, or is the key-value store's.</exception>
    /// <exception cref="RaftKvException">
    /// As for <see cref="ReadBarrierAsync"/>, or <see cref="RaftKvError.Storage"/>: no current, intact snapshot could be read.
    /// </exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public async Task<LogPosition> BackupAsync(Stream destination, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        if (_runtime.Machine is not ISnapshotMachine)
            throw new NotSupportedException($"A backup needs snapshots. Implement ISnapshotMachine in {_runtime.Machine.GetType().Name}.");
        if (_runtime.Machine is IStoreStateMachine)
            throw new NotSupportedException("A key-value store has its own backups, which keep revisions unique. Use KeyValueStore.BackupAsync.");
        await ReadBarrierAsync(cancellationToken).InPlace();
        return await new MachineBackupWriter(_runtime, destination, cancellationToken).WriteAsync().InPlace();
    }

    /// <summary>
    /// Transfers leadership to another member (Raft thesis 3.10). Call this on the leader. Writes wait during the transfer, and then continue with
    /// the new leader.
    /// </summary>
    /// <param name="target">The new leader, or null for the member with the newest log.</param>
    /// <param name="cancellationToken">Cancels the wait. The transfer may still happen.</param>
    /// <returns>The new leader. It differs from the target if another member won the election.</returns>
    /// <remarks>
    /// An attempt that does not succeed within an election timeout is repeated. The last attempt may still succeed after the call has failed with
    /// <see cref="MemberOptionsBase.RequestTimeout"/>.
    /// </remarks>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.NotLeader"/>: this member is not the leader. <see cref="RaftKvError.InvalidTarget"/>: the target is this member or not
    /// a voter, or no other member can be the leader. <see cref="RaftKvError.Busy"/>: a transfer to another target is in progress.
    /// <see cref="RaftKvError.Timeout"/>: the deadline passed. The outcome is always <see cref="WriteOutcome.NotApplied"/>.
    /// </exception>
    public Task<NodeId> TransferLeadershipAsync(NodeId? target = null, CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
            return Task.FromCanceled<NodeId>(cancellationToken);
        AwaitableLeadershipTransfer transfer = new(target);
        _runtime.Post(transfer, isOnlyRequest: true);
        return transfer.Task.OrCanceled(cancellationToken).ToApplication();
    }

    /// <summary>Waits until this member knows a leader, and returns it.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.NoLeader"/>: no leader was known within <see cref="MemberOptionsBase.RequestTimeout"/>. It is also thrown if the node
    /// stops first.
    /// </exception>
    public Task<NodeId> WaitForLeaderAsync(CancellationToken cancellationToken = default) =>
        _runtime.StatusPublisher.WaitForLeaderAsync(
            _options.RequestTimeout, _runtime.Host.Clock, _runtime.Host.DescribeUnreachablePeers, cancellationToken).ToApplication();

    /// <summary>
    /// Waits until this member is the leader and has applied all commands of earlier terms. There is no timeout. Use it to run a job on the leader.
    /// </summary>
    /// <param name="cancellationToken">Cancels the wait. It does not affect <see cref="LeaderTerm.Lost"/>.</param>
    /// <returns>The term, and a token that is cancelled when this leadership ends. Calls during one leadership return the same object.</returns>
    /// <remarks>
    /// This is not a lock. A deposed leader learns late that another member leads, and its proposals are forwarded to that member. To fence them,
    /// record the term in each command, and let the state machine reject a command whose <see cref="Command.Position"/> has another term.
    /// </remarks>
    /// <exception cref="RaftKvException">The node has stopped.</exception>
    public Task<LeaderTerm> WaitForLeadershipAsync(CancellationToken cancellationToken = default) =>
        _runtime.StatusPublisher.WaitForLeadershipAsync(_runtime.Host.Scheduler, cancellationToken).ToApplication();

    /// <summary>Waits for a leader change that is newer than the one that the caller knows, and returns the newest.</summary>
    /// <param name="known">The last change that the caller received. With null, the call returns the current one immediately.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <remarks>No change follows <see cref="LeaderChangeReason.MemberStopped"/>.</remarks>
    public Task<LeaderChange> WaitForLeaderChangeAsync(LeaderChange? known, CancellationToken cancellationToken = default) =>
        _runtime.StatusPublisher.LeaderTracker.WaitForChangeAsync(known, cancellationToken).ToApplication();

    /// <summary>
    /// Announces that the process is shutting down. The node hands over its leadership and, with <see cref="MemberOptionsBase.Peers"/>, its voter
    /// role. It is no longer ready, but serves requests until it is disposed. Call this on SIGTERM, before the application drains its requests.
    /// </summary>
    /// <param name="gracePeriod">
    /// How long the process may still run, or <see cref="Timeout.InfiniteTimeSpan"/>. If the node's exit would cost the cluster its quorum and a
    /// learner exists, <see cref="DisposeAsync"/> waits this long from now, even beyond <see cref="MemberOptionsBase.StopTimeout"/>. It also waits
    /// while other members that have announced their shutdown need this one for their quorum. Only the first call sets the period.
    /// </param>
    /// <returns>Completes when the voter role has been handed over or cannot be, and at the latest when the grace period ends.</returns>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="gracePeriod"/> is negative.</exception>
    public Task PrepareStopAsync(TimeSpan gracePeriod) => DrainAsync(gracePeriod, defersHandover: false).ToApplication();

    /// <summary>Implements <see cref="PrepareStopAsync"/>. If the handover is deferred, a leader keeps its roles until that is called.</summary>
    internal Task DrainAsync(TimeSpan gracePeriod, bool defersHandover)
    {
        if (gracePeriod == Timeout.InfiniteTimeSpan)
            gracePeriod = TimeSpan.MaxValue;
        ArgumentOutOfRangeException.ThrowIfLessThan(gracePeriod, TimeSpan.Zero);
        return _runtime.DrainAsync((long)Math.Ceiling(gracePeriod / _options.TickInterval), defersHandover);
    }

    /// <summary>
    /// Stops the node. It rejects new requests with <see cref="RaftKvError.Stopped"/>, finishes those in flight and transfers leadership. It then
    /// writes what is queued for the disk, and closes connections and files.
    /// </summary>
    /// <remarks>
    /// <see cref="MemberOptionsBase.StopTimeout"/> bounds the wait for requests and the transfer. Requests that are still in flight then fail with
    /// their outcome. The data directory is unlocked once the node no longer uses the state machine. To close the state machine's files under that
    /// lock, use <see cref="StopAsync"/>.
    /// </remarks>
    public ValueTask DisposeAsync() => _closingSignal.WaitAfterAsync(_runtime.DisposeAsync()).ToApplication();

    /// <summary>Stops the node as <see cref="DisposeAsync"/> does, and closes the state machine before it unlocks the data directory.</summary>
    /// <param name="closeMachine">
    /// Closes the state machine when the node no longer uses it. It runs once for each call of this method, so it must be idempotent. If the node has
    /// already stopped, the directory is already unlocked.
    /// </param>
    public Task StopAsync(Func<ValueTask> closeMachine)
    {
        ArgumentNullException.ThrowIfNull(closeMachine);
        return _runtime.CloseWithStateMachineAsync(closeMachine).ToApplication();
    }

    /// <summary>
    /// Sends a small message to another member, outside the log. It may be lost, duplicated or delayed without notice. A datagram to a node that is
    /// not another member is dropped.
    /// </summary>
    /// <param name="to">The member.</param>
    /// <param name="datagram">At most 64 KiB. The bytes are not copied, so do not change them.</param>
    /// <exception cref="ArgumentException">The datagram is too large, and was not sent.</exception>
    public void SendDatagram(NodeId to, ReadOnlyMemory<byte> datagram)
    {
        if (datagram.Length > IRaftNode.DatagramBytesMax)
            throw new ArgumentException($"The datagram is too large. Send at most {IRaftNode.DatagramBytesMax} bytes.", nameof(datagram));
        _runtime.Host.Transport.SendDatagram(to, Group, datagram);
        _runtime.Host.Transport.Flush();
    }

    /// <summary>Sets the receiver of what other members send with <see cref="SendDatagram"/>. Datagrams that arrive earlier are dropped.</summary>
    /// <param name="receiver">Called concurrently, with the sender's ID. It must not block.</param>
    public void ReceiveDatagrams(Action<NodeId, ReadOnlyMemory<byte>> receiver) => _runtime.DatagramReceived = receiver;

    void IRaftNode.ServeOperators(OperatorHandler handler) => _runtime.Host.OperatorRequestHandler = handler;

    /// <summary>Returns the recent performance of the disk.</summary>
    public DiskStatus GetDiskStatus()
    {
        (int flushCount, TimeSpan medianFlushLatency) = _runtime.Host.Metrics.FlushLatency.Summarize();
        return new DiskStatus
        {
            Flushes = flushCount,
            MedianFlushTime = medianFlushLatency,
            IsShortOfSpace = ((IRaftNode)this).IsShortOfSpace,
            IsLogFull = _runtime.Host.LogWriteWorker.IsDiskFull,
        };
    }

    bool IRaftNode.IsShortOfSpace => _runtime.DiskSpace.RejectsOrStallsWrites;

    long ILocalRaftNode.AppliedBytes => _runtime.Host.Services.AppliedBytes.Read();

    IStorageDirectory ILocalRaftNode.RootDirectory => _runtime.Host.RootDirectory;

    void ILocalRaftNode.StopWithFault(RaftKvException reason) => _runtime.Post(new Driver.Inputs.FaultInput(reason));

    void ILocalRaftNode.SendUrgentDatagram(NodeId to, ReadOnlyMemory<byte> datagram, Func<ReadOnlyMemory<byte>> encodeCopy)
    {
        _runtime.Host.Transport.SendUrgentCopy(to, Group, encodeCopy);
        SendDatagram(to, datagram);
    }

    ValueTask<CommandResult> ILocalRaftNode.ProposeAdmittedAsync(
        ReadOnlyMemory<byte> payload, AdmissionTicket ticket, bool completesOnCommit, CancellationToken cancellationToken) =>
        StartProposal(payload, ticket, completesOnCommit, cancellationToken);

    void ILocalRaftNode.CountRefusedWrite() => _runtime.Host.Metrics.RecordRefusedRequest(RaftKvError.Busy);

    Task ILocalRaftNode.WaitUntilMayCloseAsync() => _runtime.WaitUntilMayCloseAsync();

    void ILocalRaftNode.EndShutdownGracePeriod() => _runtime.EndShutdownGracePeriod();

    string ILocalRaftNode.ExplainNoLeader() => _runtime.StatusPublisher.ExplainNoLeader(_runtime.Host.DescribeUnreachablePeers());

    void IRaftNode.ContinueRead(Action continuation) => _runtime.Host.StateMachineReadThreads.Enqueue(continuation);

    Task IRaftNode.WaitForStatusAsync(Func<RaftNodeStatus, bool> condition, CancellationToken cancellationToken) =>
        _runtime.StatusPublisher.WaitUntilAsync(condition, cancellationToken);

    // Opens a host that runs only this group.
    private static GroupRuntime OpenSingleGroupHost(RaftNodeOptions options, Func<IStorageDirectory, IStateMachine> openMachine)
    {
        HostRuntime host = StorageExceptionTranslator.Run(() => MemberStarter.OpenHost(options));
        try
        {
            return StorageExceptionTranslator.Run(() => MemberStarter.OpenGroup(
                host, default, host.Options.ConfiguredMembersOrSelf(), host.Options, host.CreateStateMachineFactory(default, openMachine),
                ownsHost: true)).RequireSupportedLogFormat();
        }
        catch
        {
            host.WorkThreads.RunAsync(host.CloseAsync).Wait();
            host.UnlockDirectory();
            throw;
        }
    }

    private ValueTask<CommandResult> StartProposal(
        ReadOnlyMemory<byte> payload, AdmissionTicket? ticket, bool completesOnCommit, CancellationToken cancellationToken) =>
        cancellationToken.IsCancellationRequested ? ValueTask.FromCanceled<CommandResult>(cancellationToken)
        : NodeRequestTracer.IsEnabled ? TraceProposal(payload, ticket, completesOnCommit, cancellationToken)
        : Propose(payload, ticket, completesOnCommit, cancellationToken);

    // These are separate methods, because their callers would otherwise allocate the closures even when nothing listens for traces.
    private ValueTask<CommandResult> TraceProposal(
        ReadOnlyMemory<byte> payload, AdmissionTicket? ticket, bool completesOnCommit, CancellationToken token) =>
        NodeRequestTracer.TraceAsync("raftkv.propose", NodeId, Group, () => Propose(payload, ticket, completesOnCommit, token)).ToApplication();

    private ValueTask TraceReadBarrier(CancellationToken cancellationToken) =>
        NodeRequestTracer.TraceAsync("raftkv.read_barrier", NodeId, Group, () => StartReadBarrier(cancellationToken)).ToApplication();

    private ValueTask<CommandResult> Propose(
        ReadOnlyMemory<byte> payload, AdmissionTicket? ticket, bool completesOnCommit, CancellationToken cancellationToken)
    {
        if (payload.Length > _options.PayloadBytesMax)
        {
            return ValueTask.FromException<CommandResult>(CreateRejectionError(RaftKvError.TooLarge,
                $"The command has {payload.Length} bytes, but at most {_options.PayloadBytesMax} are allowed."));
        }
        if (_runtime.Host.LogWriteWorker.IsDiskFull && (Leader is null || Leader == NodeId))
        {
            return ValueTask.FromException<CommandResult>(DiskFullError(
                "The disk has no space for the log, and no other member is the leader and can take the write. Free disk space."));
        }
        if (_runtime.DiskSpace.Rejects(payload))
        {
            return ValueTask.FromException<CommandResult>(DiskFullError(
                "The disk is nearly full, so only commands that free space are accepted. Delete keys and compact, or free disk space."));
        }
        if (_runtime.Host.MemoryBudget.EntryLimiter.IsWriteBacklogFull && (Leader is null || Leader == NodeId))
            return ValueTask.FromException<CommandResult>(CreateRejectionError(RaftKvError.Busy, "The disk cannot keep up with the writes."));
        if (!_runtime.ProposalLimiter.TryAdmitRequest(payload.Length))
        {
            if (Leader is not null && _runtime.Admission.WaitingCount > 0)
                _runtime.Host.Overload.Warn();
            return ValueTask.FromException<CommandResult>(CreateRejectionError(RaftKvError.Busy, "Too many writes are pending."));
        }
        AwaitableProposal proposal =
            AwaitableProposal.Rent(payload.Span, _runtime.ProposalLimiter, _runtime.Host.Metrics, _runtime.EnvelopePool, completesOnCommit);
        proposal.RegisterCancellation(cancellationToken);
        ValueTask<CommandResult> completion = proposal.Task;
        _runtime.Propose(proposal, payload.Length, ticket, cancellationToken);
        return completion;
    }

    private ValueTask StartReadBarrier(CancellationToken cancellationToken)
    {
        if (_runtime.Host.StateMachineReadThreads.QueueLength >= _options.PendingReadsMax || !_runtime.ReadLimiter.TryAdmitRequest(0))
            return ValueTask.FromException(CreateRejectionError(RaftKvError.Busy, "Too many reads are pending."));
        AwaitableReadRequest readRequest = AwaitableReadRequest.Rent(_runtime.ReadLimiter, _runtime.Host.Metrics);
        readRequest.RegisterCancellation(cancellationToken);
        ValueTask completion = readRequest.Task;
        _runtime.Post(readRequest, _runtime.ReadLimiter.InFlightCount == 1);
        return completion;
    }

    // The inner exception distinguishes a full disk from a store that has reached its quota.
    private RaftKvException DiskFullError(string message) =>
        CreateRejectionError(RaftKvError.NoSpace, message, new Storage.StorageFullException(message));

    private RaftKvException CreateRejectionError(RaftKvError error, string message, Exception? inner = null)
    {
        // Report the stop instead. A stopped node never frees its memory or its disk, so a caller would retry Busy or NoSpace in vain.
        if (error != RaftKvError.TooLarge && Status.StopReason is { } reason)
            return NodeErrorFactory.RejectedAfterStop(reason);
        _runtime.Host.Metrics.RecordRefusedRequest(error);
        return new RaftKvException(message, WriteOutcome.NotApplied, Leader, inner) { Error = error };
    }
}

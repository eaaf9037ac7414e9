using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;
using System.Security.Cryptography;
using RaftKv.Backups;
using RaftKv.Calls;
using RaftKv.Housekeeping;
using RaftKv.Node;
using RaftKv.Node.Limits;
using RaftKv.Node.Start;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv;

/// <summary>
/// The node of a store, before and after it is opened. A request waits for the node to open, at most for the request timeout, and then fails with
/// the reason why the node is not open.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation source has neither a timer nor a handle to release.")]
internal sealed class LazyRaftNode : IStoreNode
{
    private readonly KeyValueStoreOptions _options;
    private readonly KeyValueStateMachine _machine;
    private readonly bool _opensOnDemand;
    private readonly Lock _lock = new();
    private readonly FirstLeaderMarker _firstLeader = new();
    private readonly CancellationTokenSource _stopping = new();

    // Waiting requests continue on the thread pool, not on the thread that opened the node.
    private readonly TaskCompletionSource _openedSignal = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // Completes with the open node, or with null if it was closed first. Continuations run inline, so that a fault is noticed even while the thread
    // pool is blocked.
    private readonly TaskCompletionSource<IRaftNode?> _openResult = new();
    private volatile IRaftNode? _node;
    private volatile RaftNodeStatus _unopenedStatus;
    private Action<NodeId, ReadOnlyMemory<byte>>? _datagramReceiver;
    private OperatorHandler? _operatorHandler;
    private Task? _openAttempt;

    /// <summary>Creates a node that is opened, together with its state machine, by <see cref="OpenAsync"/> or on demand.</summary>
    public LazyRaftNode(KeyValueStoreOptions options, KeyValueStateMachine machine, bool opensOnDemand)
    {
        (_options, _machine, _opensOnDemand) = (options, machine, opensOnDemand);
        _unopenedStatus = CreateUnopenedStatus(options.NodeId, NotOpenError("The store is not open yet."));
        Time = GuardTimers(options.ToNodeOptions().GetClock());
    }

    /// <summary>Wraps a node that is already running.</summary>
    public LazyRaftNode(KeyValueStoreOptions options, KeyValueStateMachine machine, IRaftNode runningNode)
    {
        (_options, _machine, _node, Time, _openAttempt) = (options, machine, runningNode, runningNode.Time, Task.CompletedTask);
        _unopenedStatus = CreateUnopenedStatus(options.NodeId, ClosedError());
        _openedSignal.SetResult();
    }

    public bool IsOpen => _node is not null;

    /// <summary>Whether this member has bootstrapped its cluster, empty and without a history option.</summary>
    public bool HasCreatedStoreWithDefaults => _firstLeader.IsSet;

    /// <summary>The store's revision when it was opened, before anything was written to it.</summary>
    public long RevisionAtOpen { get; private set; }

    /// <summary>Called when <see cref="OpenAsync"/> has opened the node, before waiting requests continue.</summary>
    public Action? OnOpened { get; set; }

    /// <summary>Called when the node has replayed its log, before it is open. An exception refuses the start.</summary>
    public Func<ILocalRaftNode, CancellationToken, Task>? CheckBeforeOpening { get; set; }

    public TimeProvider Time { get; }

    public CallTimeout CallTimeout => field ??= new CallTimeout(Time, _options.RequestTimeout, CreateErrorIfUnavailable);

    public RaftNodeStatus Status => _node?.Status ?? _unopenedStatus;

    /// <summary>The concrete node, for operations that <see cref="IRaftNode"/> lacks. Null until it is open.</summary>
    public ILocalRaftNode? ConcreteNode => _node as ILocalRaftNode;

    public NodeId? Leader => _node?.Leader;

    bool IRaftNode.IsShortOfSpace => _node is { IsShortOfSpace: true };

    bool IRaftNode.HasStopped => _node?.HasStopped ?? _openedSignal.Task.IsFaulted;

    public Task<RaftKvException?> Stopped => _node?.Stopped.ToLibrary() ?? WaitForStopAsync();

    public ClusterMembers Members =>
        _node?.Members ?? new ClusterMembers(() => _unopenedStatus.Raft, _ => throw _unopenedStatus.StopReason!);

    /// <summary>Opens the node, unless it is open. A failed attempt changes nothing and can be repeated.</summary>
    /// <param name="cancellationToken">Cancels opening.</param>
    /// <exception cref="RaftKvException">It cannot be opened, or was closed.</exception>
    public Task OpenAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (_node is null && _openAttempt is not { IsCompleted: false })
                _openAttempt = RunOpenAttemptAsync(cancellationToken);
            return _openAttempt!;
        }
    }

    /// <summary>Opens the node if it opens on demand. Completes when it is open, and fails if it is closed first.</summary>
    public Task OpenOnDemandAsync()
    {
        lock (_lock)
        {
            if (_openAttempt is null && _opensOnDemand && !_stopping.IsCancellationRequested)
            {
                _openAttempt = RunOpenAttemptAsync(CancellationToken.None);
                // Observe the exception, so that it is not reported as unobserved. Waiting requests get the failure from the status.
                _ = _openAttempt.ContinueWith(
                    static task => task.Exception, default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
            }
        }
        return _openedSignal.Task;
    }

    /// <summary>Waits until the member is open.</summary>
    /// <exception cref="RaftKvException">It did not open within the request timeout, or was closed.</exception>
    public async ValueTask WaitUntilOpenAsync(CancellationToken cancellationToken)
    {
        try
        {
            await OpenOnDemandAsync().OrTimedOut(_options.RequestTimeout, Time, cancellationToken).InPlace();
        }
        catch (TimeoutException)
        {
            throw NotOpenError(_unopenedStatus.StopReason!.Message);
        }
    }

    public ValueTask<CommandResult> ProposeAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        _node is not { } node ? ProposeWhenOpenAsync(payload.ToArray(), cancellationToken)
        : PassesRestoreGate(payload) || node.HasStopped ? node.ProposeAsync(payload, cancellationToken)
        : ValueTask.FromException<CommandResult>(_machine.RestoreGate.CreateError());

    public ValueTask<CommandResult> ProposeAdmittedAsync(
        ReadOnlyMemory<byte> payload, AdmissionTicket ticket, bool completesOnCommit, CancellationToken cancellationToken) =>
        ConcreteNode is { } node && PassesRestoreGate(payload)
            ? node.ProposeAdmittedAsync(payload, ticket, completesOnCommit, cancellationToken)
            : ProposeWithTimerAsync(payload, ticket, completesOnCommit, cancellationToken);

    public ValueTask CommitAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        _node is { } node && !_machine.RestoreGate.IsClosed
            ? node.CommitAsync(payload, cancellationToken)
            : new(ProposeAsync(payload, cancellationToken).AsTaskInPlace());

    public ValueTask ReadBarrierAsync(CancellationToken cancellationToken = default) =>
        _node is { } node ? node.ReadBarrierAsync(cancellationToken) : ReadBarrierWhenOpenAsync(cancellationToken);

    public void ContinueRead(Action continuation) => _node!.ContinueRead(continuation);

    Task IRaftNode.WaitForStatusAsync(Func<RaftNodeStatus, bool> condition, CancellationToken cancellationToken) =>
        _node!.WaitForStatusAsync(condition, cancellationToken);

    public long DrawNumber() => _node?.DrawNumber() ?? BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long)));

    public async Task<NodeId> TransferLeadershipAsync(NodeId? target = null, CancellationToken cancellationToken = default)
    {
        await WaitUntilOpenAsync(cancellationToken).InPlace();
        return await _node!.TransferLeadershipAsync(target, cancellationToken).InPlace();
    }

    public async Task<NodeId> WaitForLeaderAsync(CancellationToken cancellationToken = default)
    {
        StoreCallDeadline deadline = await StartDeadlineAndOpenAsync(cancellationToken).InPlace();
        ValueTask<NodeId> leaderTask = new(_node!.WaitForLeaderAsync(cancellationToken).ToLibrary());
        return await deadline.WithDeadline(leaderTask, WriteOutcome.NotApplied).InPlace();
    }

    public async Task<LeaderChange> WaitForLeaderChangeAsync(LeaderChange? known, CancellationToken cancellationToken = default)
    {
        await OpenOnDemandAsync().WhenEnded().OrCanceled(cancellationToken).InPlace();
        return _node is { } node
            ? await node.WaitForLeaderChangeAsync(known, cancellationToken).InPlace()
            : new LeaderChange { Leader = null, Term = default, Reason = LeaderChangeReason.MemberStopped };
    }

    public void SendDatagram(NodeId to, ReadOnlyMemory<byte> datagram) => _node?.SendDatagram(to, datagram);

    /// <inheritdoc cref="ILocalRaftNode.SendUrgentDatagram"/>
    public void SendUrgentDatagram(NodeId to, ReadOnlyMemory<byte> datagram, Func<ReadOnlyMemory<byte>> encodeCopy)
    {
        if (ConcreteNode is { } node)
            node.SendUrgentDatagram(to, datagram, encodeCopy);
        else
            SendDatagram(to, datagram);
    }

    public void ReceiveDatagrams(Action<NodeId, ReadOnlyMemory<byte>> receiver)
    {
        _datagramReceiver = receiver;
        _node?.ReceiveDatagrams(receiver);
    }

    public void ServeOperators(OperatorHandler handler)
    {
        _operatorHandler = handler;
        _node?.ServeOperators(handler);
    }

    public async Task StopAsync(Func<ValueTask> closeMachine)
    {
        Task openAttempt;
        lock (_lock)
        {
            _stopping.Cancel();
            openAttempt = _openAttempt ?? Task.CompletedTask;
        }
        await openAttempt.WhenEnded().InPlace();
        if (_node is { } node)
        {
            await node.StopAsync(closeMachine).InPlace();
            return;
        }
        RaftKvException closedError = ClosedError();
        _unopenedStatus = CreateUnopenedStatus(_options.NodeId, closedError);
        if (_openedSignal.TrySetException(closedError))
            _ = _openedSignal.Task.Exception;
        _openResult.TrySetResult(null);
        await closeMachine().InPlace();
    }

    public async ValueTask PauseAsync(TimeSpan duration, CancellationToken cancellationToken) =>
        await InPlaceTask.WhenAny(InPlaceTask.Delay(duration, Time), Stopped).OrCanceled(cancellationToken).InPlace();

    /// <summary>Wraps a clock, so that an exception on one of its timers stops the member and not the process.</summary>
    public TimeProvider GuardTimers(TimeProvider clock) => new ExceptionCatchingTimeProvider(clock, ReportTimerFailure);

    private async Task RunOpenAttemptAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenSource linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _stopping.Token);
        try
        {
            RaftNode node = await StartNodeAsync(linkedCancellation.Token).InPlace();
            node.ReceiveDatagrams(_datagramReceiver!);
            RevisionAtOpen = _machine.RevisionSignal.Revision;
            _node = node;
            if (_operatorHandler is { } operatorHandler)
                ((IRaftNode)node).ServeOperators(operatorHandler);
            OnOpened?.Invoke();
            _openResult.TrySetResult(node);
            _openedSignal.TrySetResult();
        }
        catch (RaftKvException failure)
        {
            _unopenedStatus = CreateUnopenedStatus(_options.NodeId, NotOpenError(failure.Message));
            throw;
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            throw ClosedError();
        }
    }

    private async Task<RaftNode> StartNodeAsync(CancellationToken cancellationToken)
    {
        RaftNode? node = null;
        try
        {
            node = await RaftNode.StartAsync(
                CreateNodeOptions(cancellationToken),
                directory =>
                {
                    _machine.Open(directory);
                    return _machine;
                },
                cancellationToken).InPlace();
            await StoreStartupWaiter.WaitForReplayAndRestoreAsync(node, _machine, _options, cancellationToken).InPlace();
            if (CheckBeforeOpening is { } check)
                await check(node, cancellationToken).InPlace();
            return node;
        }
        catch
        {
            if (node is not null)
                await node.DisposeAsync().InPlace();
            _machine.Dispose();
            // A check that was canceled has refused the start.
            cancellationToken.ThrowIfCancellationRequested();
            throw;
        }
    }

    private RaftNodeOptions CreateNodeOptions(CancellationToken cancellationToken)
    {
        RaftNodeOptions nodeOptions = ForcedClusterStore.CreateNodeOptions(_options);
        Func<string?>? hostCheck = nodeOptions.NewStoreChecks.FindBootstrapObjection;
        Func<string?>? backupCheck = EarlierBackupDetector.CreateCheck(_options, TimeProvider.System, cancellationToken);
        nodeOptions.NewStoreChecks = nodeOptions.NewStoreChecks with
        {
            FindBootstrapObjection = backupCheck is null ? hostCheck : () => hostCheck?.Invoke() ?? backupCheck(),
            DiffersBetweenMembers = EarlierBackupDetector.ChecksFolder(_options),
            RestoresBackup = _options.Restore is not null,
            FirstLeader = _options is { HasHistoryOption: false, Restore: null } ? _firstLeader : null,
        };
        return nodeOptions;
    }

    private async Task<RaftKvException?> WaitForStopAsync() => await _openResult.Task.InPlace() is { } node ? await node.Stopped.InPlace() : null;

    // Rethrows the exception on one of the node's own timers, which stops the member with that reason.
    private void ReportTimerFailure(Exception exception)
    {
        if (_node is { } node)
            _ = node.Time.CreateTimer(_ => ExceptionDispatchInfo.Throw(exception), null, TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        else
            StoreLogMessages.TimerFailed(StoreLogMessages.CreateLogger(_options), exception);
    }

    private bool PassesRestoreGate(ReadOnlyMemory<byte> payload) => _machine.RestoreGate.Admits(payload);

    // For a node that is not open yet, or that the application has implemented.
    private async ValueTask<CommandResult> ProposeWithTimerAsync(
        ReadOnlyMemory<byte> payload, AdmissionTicket ticket, bool completesOnCommit, CancellationToken cancellationToken)
    {
        CommandResult result = default;
        if (completesOnCommit)
            await CommitAsync(payload, cancellationToken).InPlace();
        else
            result = await CallTimeout.DeadlineOf(ticket).ProposeAsync(this, payload, cancellationToken).InPlace();
        ticket.HasResponse = true;
        return result;
    }

    private async ValueTask<CommandResult> ProposeWhenOpenAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken)
    {
        StoreCallDeadline deadline = await StartDeadlineAndOpenAsync(cancellationToken).InPlace();
        return await deadline.ProposeAsync(this, payload, cancellationToken).InPlace();
    }

    private async ValueTask ReadBarrierWhenOpenAsync(CancellationToken cancellationToken)
    {
        StoreCallDeadline deadline = await StartDeadlineAndOpenAsync(cancellationToken).InPlace();
        await deadline.WithDeadline(_node!.ReadBarrierAsync(cancellationToken)).InPlace();
    }

    private async ValueTask<StoreCallDeadline> StartDeadlineAndOpenAsync(CancellationToken cancellationToken)
    {
        StoreCallDeadline deadline = CallTimeout.StartDeadline();
        await WaitUntilOpenAsync(cancellationToken).InPlace();
        return deadline;
    }

    private RaftKvException? CreateErrorIfUnavailable() => IsOpen ? CreateErrorIfNoLeader() : NotOpenError(_unopenedStatus.StopReason!.Message);

    private RaftKvException? CreateErrorIfNoLeader() => Leader is not null
        ? null
        : new RaftKvException($"No leader was known before the deadline. {ConcreteNode?.ExplainNoLeader()}".TrimEnd(), WriteOutcome.NotApplied)
        {
            Error = RaftKvError.NoLeader,
        };

    private static RaftKvException ClosedError() =>
        new("The store was closed before it was opened.", WriteOutcome.NotApplied) { Error = RaftKvError.Stopped };

    private static RaftKvException NotOpenError(string message) => new(message, WriteOutcome.NotApplied) { Error = RaftKvError.NotOpen };

    private static RaftNodeStatus CreateUnopenedStatus(NodeId self, RaftKvException reason) => new()
    {
        NodeId = self,
        Raft = new RaftStatus
        {
            Self = self,
            Role = Role.Follower,
            Term = default,
            VotedFor = NodeId.None,
            Leader = NodeId.None,
            Commit = default,
            Applied = default,
            Last = default,
            Durable = default,
            Base = default,
            Configuration = Configuration.Empty,
            ConfigurationIndex = default,
            Formats = default,
            Peers = [],
            UncommittedBytes = 0,
            RefusedMessages = 0,
            IsQuiesced = false,
            Fault = null,
        },
        Applied = default,
        PendingProposals = 0,
        PendingReads = 0,
        StopReason = reason,
    };
}

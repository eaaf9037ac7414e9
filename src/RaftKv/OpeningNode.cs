using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;
using System.Security.Cryptography;
using RaftKv.Calls;
using RaftKv.Housekeeping;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv;

/// <summary>
/// The node of a store, before and after it is opened. A request waits for the node to open, at most for the request timeout, and then fails with
/// the reason why the node is not open.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation source has neither a timer nor a handle to release.")]
internal sealed class OpeningNode : IRaftNode
{
    private readonly KeyValueStoreOptions _options;
    private readonly KeyValueStateMachine _machine;
    private readonly bool _opensOnDemand;
    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _leaving = new();

    // Waiting requests continue on the thread pool, not on the thread that opened the node.
    private readonly TaskCompletionSource _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // Completes with the open node, or with null if it was closed first. Continuations run inline, so that a fault is noticed even while the thread
    // pool is blocked.
    private readonly TaskCompletionSource<IRaftNode?> _settled = new();
    private volatile IRaftNode? _node;
    private volatile RaftNodeStatus _status;
    private Action<NodeId, ReadOnlyMemory<byte>>? _receiver;
    private OperatorHandler? _operators;
    private Task? _attempt;

    /// <summary>Creates a node that is opened, together with its state machine, by <see cref="OpenAsync"/> or on demand.</summary>
    public OpeningNode(KeyValueStoreOptions options, KeyValueStateMachine machine, bool opensOnDemand)
    {
        (_options, _machine, _opensOnDemand) = (options, machine, opensOnDemand);
        _status = Unopened(options.NodeId, Failure("The store is not open yet."));
        Time = new GuardedTime(options.ForNode().GetClock(), ReportTimerFailure);
    }

    /// <summary>Wraps a node that is already running.</summary>
    public OpeningNode(KeyValueStoreOptions options, KeyValueStateMachine machine, IRaftNode running)
    {
        (_options, _machine, _node, Time, _attempt) = (options, machine, running, running.Time, Task.CompletedTask);
        _status = Unopened(options.NodeId, Closed());
        _opened.SetResult();
    }

    public bool IsOpen => _node is not null;

    /// <summary>The store's revision when it was opened, before anything was written to it.</summary>
    public long FirstRevision { get; private set; }

    /// <summary>Called when <see cref="OpenAsync"/> has opened the node, before waiting requests continue.</summary>
    public Action? Opened { get; set; }

    public TimeProvider Time { get; }

    public CallTimeout CallTimeout => field ??= new CallTimeout(Time, _options.RequestTimeout, FindOutage);

    public RaftNodeStatus Status => _node?.Status ?? _status;

    /// <summary>The concrete node, for operations that <see cref="IRaftNode"/> lacks. Null until it is open, and in a simulation.</summary>
    public RaftNode? Member => _node as RaftNode;

    public NodeId? Leader => _node?.Leader;

    bool IRaftNode.IsShortOfSpace => _node is { IsShortOfSpace: true };

    public Task<RaftKvException?> Stopped => _node?.Stopped ?? StoppedLaterAsync();

    public ClusterMembers Members =>
        _node?.Members ?? new ClusterMembers(() => _status.Raft, _ => throw _status.StopReason!);

    /// <summary>Opens the node, unless it is open. A failed attempt changes nothing and can be repeated.</summary>
    /// <param name="cancellationToken">Cancels opening.</param>
    /// <exception cref="RaftKvException">It cannot be opened, or was closed.</exception>
    public Task OpenAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (_node is null && _attempt is not { IsCompleted: false })
                _attempt = TryOpenAsync(cancellationToken);
            return _attempt!;
        }
    }

    /// <summary>Opens the node if it opens on demand. Completes when it is open, and fails if it is closed first.</summary>
    public Task DemandAsync()
    {
        lock (_lock)
        {
            if (_attempt is null && _opensOnDemand && !_leaving.IsCancellationRequested)
            {
                _attempt = TryOpenAsync(CancellationToken.None);
                // Observe the exception, so that it is not reported as unobserved. Waiting requests get the failure from the status.
                _ = _attempt.ContinueWith(
                    static failed => failed.Exception, default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
            }
        }
        return _opened.Task;
    }

    /// <summary>Waits until the member is open.</summary>
    /// <exception cref="RaftKvException">It did not open within the request timeout, or was closed.</exception>
    public async ValueTask UntilOpenAsync(CancellationToken cancellationToken)
    {
        try
        {
            await DemandAsync().WaitAsync(_options.RequestTimeout, Time, cancellationToken).InPlace();
        }
        catch (TimeoutException)
        {
            throw Failure(_status.StopReason!.Message);
        }
    }

    public ValueTask<CommandResult> ProposeAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        _node is { } node ? node.ProposeAsync(payload, cancellationToken) : ProposeLaterAsync(payload.ToArray(), cancellationToken);

    public ValueTask CommitAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        _node is { } node ? node.CommitAsync(payload, cancellationToken) : new(ProposeAsync(payload, cancellationToken).AsTask());

    public ValueTask ReadBarrierAsync(CancellationToken cancellationToken = default) =>
        _node is { } node ? node.ReadBarrierAsync(cancellationToken) : ReadLaterAsync(cancellationToken);

    public void ContinueRead(Action continuation) => _node!.ContinueRead(continuation);

    Task IRaftNode.WaitForStatusAsync(Func<RaftNodeStatus, bool> condition, CancellationToken cancellationToken) =>
        _node!.WaitForStatusAsync(condition, cancellationToken);

    public long DrawNumber() => _node?.DrawNumber() ?? BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long)));

    public async Task<NodeId> TransferLeadershipAsync(NodeId? target = null, CancellationToken cancellationToken = default)
    {
        await UntilOpenAsync(cancellationToken).InPlace();
        return await _node!.TransferLeadershipAsync(target, cancellationToken).InPlace();
    }

    public async Task<NodeId> WaitForLeaderAsync(CancellationToken cancellationToken = default)
    {
        CallDeadline deadline = await BeginCallAsync(cancellationToken).InPlace();
        return await deadline.Limit(new ValueTask<NodeId>(_node!.WaitForLeaderAsync(cancellationToken)), WriteOutcome.NotApplied).InPlace();
    }

    public async Task<LeaderChange> WaitForLeaderChangeAsync(LeaderChange? known, CancellationToken cancellationToken = default)
    {
        await Task.WhenAny(DemandAsync()).WaitAsync(cancellationToken).InPlace();
        return _node is { } node
            ? await node.WaitForLeaderChangeAsync(known, cancellationToken).InPlace()
            : new LeaderChange { Leader = null, Term = default, Reason = LeaderChangeReason.MemberStopped };
    }

    public void SendDatagram(NodeId to, ReadOnlyMemory<byte> datagram) => _node?.SendDatagram(to, datagram);

    public void ReceiveDatagrams(Action<NodeId, ReadOnlyMemory<byte>> receiver)
    {
        _receiver = receiver;
        _node?.ReceiveDatagrams(receiver);
    }

    public void ServeOperators(OperatorHandler handler)
    {
        _operators = handler;
        _node?.ServeOperators(handler);
    }

    public async Task StopAsync(Func<ValueTask> closeMachine)
    {
        Task attempt;
        lock (_lock)
        {
            _leaving.Cancel();
            attempt = _attempt ?? Task.CompletedTask;
        }
        await Task.WhenAny(attempt).InPlace();
        if (_node is { } node)
        {
            await node.StopAsync(closeMachine).InPlace();
            return;
        }
        RaftKvException closed = Closed();
        _status = Unopened(_options.NodeId, closed);
        if (_opened.TrySetException(closed))
            _ = _opened.Task.Exception;
        _settled.TrySetResult(null);
        await closeMachine().InPlace();
    }

    private async Task TryOpenAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _leaving.Token);
        try
        {
            RaftNode node = await StartAsync(either.Token).InPlace();
            node.ReceiveDatagrams(_receiver!);
            FirstRevision = _machine.Signal.Revision;
            _node = node;
            if (_operators is { } operators)
                node.ServeOperators(operators);
            Opened?.Invoke();
            _settled.TrySetResult(node);
            _opened.TrySetResult();
        }
        catch (RaftKvException failure)
        {
            _status = Unopened(_options.NodeId, Failure(failure.Message));
            throw;
        }
        catch (OperationCanceledException) when (_leaving.IsCancellationRequested)
        {
            throw Closed();
        }
    }

    private async Task<RaftNode> StartAsync(CancellationToken cancellationToken)
    {
        RaftNode? node = null;
        try
        {
            node = await RaftNode.StartAsync(
                _options.ForNode(),
                directory =>
                {
                    _machine.Open(directory);
                    return _machine;
                },
                cancellationToken).InPlace();
            await Recovery.CompleteAsync(node, _machine, _options, cancellationToken).InPlace();
            return node;
        }
        catch
        {
            if (node is not null)
                await node.DisposeAsync().InPlace();
            _machine.Dispose();
            throw;
        }
    }

    private async Task<RaftKvException?> StoppedLaterAsync() => await _settled.Task.InPlace() is { } node ? await node.Stopped.InPlace() : null;

    // Rethrows the exception on one of the node's own timers, which stops the member with that reason.
    private void ReportTimerFailure(Exception unexpected)
    {
        if (_node is { } node)
            _ = node.Time.CreateTimer(_ => ExceptionDispatchInfo.Throw(unexpected), null, TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        else
            StoreLog.TimerFailed(StoreLog.Of(_options), unexpected);
    }

    private async ValueTask<CommandResult> ProposeLaterAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken)
    {
        CallDeadline deadline = await BeginCallAsync(cancellationToken).InPlace();
        return await deadline.ProposeAsync(_node!, payload, cancellationToken).InPlace();
    }

    private async ValueTask ReadLaterAsync(CancellationToken cancellationToken)
    {
        CallDeadline deadline = await BeginCallAsync(cancellationToken).InPlace();
        await deadline.Limit(_node!.ReadBarrierAsync(cancellationToken)).InPlace();
    }

    private async ValueTask<CallDeadline> BeginCallAsync(CancellationToken cancellationToken)
    {
        CallDeadline deadline = CallTimeout.Begin();
        await UntilOpenAsync(cancellationToken).InPlace();
        return deadline;
    }

    private RaftKvException? FindOutage() => Leader is not null
        ? null
        : new RaftKvException($"No leader was known before the deadline. {Member?.ExplainNoLeader()}".TrimEnd(), WriteOutcome.NotApplied)
        {
            Error = RaftKvError.NoLeader,
        };

    private static RaftKvException Closed() =>
        new("The store was closed before it was opened.", WriteOutcome.NotApplied) { Error = RaftKvError.Stopped };

    private static RaftKvException Failure(string message) => new(message, WriteOutcome.NotApplied) { Error = RaftKvError.NotOpen };

    private static RaftNodeStatus Unopened(NodeId self, RaftKvException reason) => new()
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

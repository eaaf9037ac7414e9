using System.Diagnostics.CodeAnalysis;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv;

/// <summary>
/// A member that is yet to be opened, and then that member. Whoever asks it for something before waits until it is open, no longer than a request
/// may take, and is then told what is in the way.
/// </summary>
/// <param name="options">How the member is set up.</param>
/// <param name="machine">Its machine, which is opened with it.</param>
/// <param name="opensOnDemand">Whether the first who asks has it opened.</param>
[SuppressMessage("Design", "CA1001", Justification = "What is cancelled has neither a timer nor a handle to give back.")]
internal sealed class OpeningNode(KeyValueStoreOptions options, KeyValueStateMachine machine, bool opensOnDemand) : IRaftNode
{
    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _leaving = new();

    // Whoever waits goes on in the pool, not on the thread that opened the member.
    private readonly TaskCompletionSource _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<RaftKvException?> _leftUnopened = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile RaftNode? _node;
    private volatile RaftNodeStatus _status = Unopened(options.NodeId, Failure("The store is not open yet."));
    private Action<NodeId, ReadOnlyMemory<byte>>? _receiver;
    private OperatorHandler? _operators;
    private Task? _attempt;

    public bool IsOpen => _node is not null;

    /// <summary>The store's revision when it was opened, before anything was written to it.</summary>
    public long FirstRevision { get; private set; }

    /// <summary>Called when the member is open, before anybody who waits goes on.</summary>
    public Action? Opened { get; set; }

    public TimeProvider Time { get; } = new GuardedTime(
        options.ForNode().GetClock(), unexpected => Housekeeping.StoreLog.TimerFailed(Housekeeping.StoreLog.Of(options), unexpected));

    public RaftNodeStatus Status => _node?.Status ?? _status;

    public string? Conflict => _node?.Conflict;

    /// <summary>The member; null until it is open.</summary>
    public RaftNode? Member => _node;

    public NodeId? Leader => _node?.Leader;

    public Task<RaftKvException?> Stopped => _node?.Stopped ?? StoppedLaterAsync();

    public ClusterMembers Members =>
        _node?.Members ?? new ClusterMembers(() => _status.Raft, _ => throw _status.StopReason!);

    /// <summary>Opens the member, unless it is open. Failing changes nothing: it may be tried again.</summary>
    /// <param name="cancellationToken">Gives up.</param>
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

    /// <summary>For somebody who needs the member: completes when it is open, and fails when it was closed before.</summary>
    public Task DemandAsync()
    {
        lock (_lock)
        {
            if (_attempt is null && opensOnDemand && !_leaving.IsCancellationRequested)
            {
                _attempt = TryOpenAsync(CancellationToken.None);
                // Those who wait learn of a failure from the status.
                _ = _attempt.ContinueWith(
                    static failed => failed.Exception, default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
            }
        }
        return _opened.Task;
    }

    /// <summary>Waits until the member is open.</summary>
    /// <exception cref="RaftKvException">It was not before the deadline of a request, or was closed.</exception>
    public async ValueTask UntilOpenAsync(CancellationToken cancellationToken)
    {
        try
        {
            await DemandAsync().WaitAsync(options.RequestTimeout, Time, cancellationToken).InPlace();
        }
        catch (TimeoutException)
        {
            throw Failure(_status.StopReason!.Message);
        }
    }

    public ValueTask<CommandResult> ProposeAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        _node is { } node ? node.ProposeAsync(payload, cancellationToken) : ProposeLaterAsync(payload.ToArray(), cancellationToken);

    public ValueTask ReadBarrierAsync(CancellationToken cancellationToken = default) =>
        _node is { } node ? node.ReadBarrierAsync(cancellationToken) : ReadLaterAsync(cancellationToken);

    public void ContinueRead(Action continuation) => ((IRaftNode)_node!).ContinueRead(continuation);

    public async Task<NodeId> TransferLeadershipAsync(NodeId? target = null, CancellationToken cancellationToken = default)
    {
        await UntilOpenAsync(cancellationToken).InPlace();
        return await _node!.TransferLeadershipAsync(target, cancellationToken).InPlace();
    }

    public async Task<NodeId> WaitForLeaderAsync(CancellationToken cancellationToken = default)
    {
        await UntilOpenAsync(cancellationToken).InPlace();
        return await _node!.WaitForLeaderAsync(cancellationToken).InPlace();
    }

    public async Task<LeaderChange> WaitForLeaderChangeAsync(LeaderChange? known, CancellationToken cancellationToken = default)
    {
        await Task.WhenAny(DemandAsync()).WaitAsync(cancellationToken).InPlace();
        return _node is { } node
            ? await node.WaitForLeaderChangeAsync(known, cancellationToken).InPlace()
            : new LeaderChange { Leader = null, Term = default, Reason = LeaderChangeReason.MemberStopped };
    }

    public void SendDatagram(NodeId to, ReadOnlyMemory<byte> datagram) => _node?.SendDatagram(to, datagram);

    public void ReceiveDatagrams(Action<NodeId, ReadOnlyMemory<byte>> receiver) => _receiver = receiver;

    public void ServeOperators(OperatorHandler handler) => _operators = handler;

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
        _status = Unopened(options.NodeId, closed);
        if (_opened.TrySetException(closed))
            _ = _opened.Task.Exception;
        _leftUnopened.TrySetResult(null);
        await closeMachine().InPlace();
    }

    private async Task TryOpenAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _leaving.Token);
        try
        {
            RaftNode node = await StartAsync(either.Token).InPlace();
            node.ReceiveDatagrams(_receiver!);
            FirstRevision = machine.Signal.Revision;
            _node = node;
            if (_operators is { } operators)
                node.ServeOperators(operators);
            Opened?.Invoke();
            _opened.TrySetResult();
        }
        catch (RaftKvException failure)
        {
            _status = Unopened(options.NodeId, Failure(failure.Message));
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
                options.ForNode(),
                directory =>
                {
                    machine.Open(directory);
                    return machine;
                },
                cancellationToken).InPlace();
            await Recovery.CompleteAsync(node, machine, options, cancellationToken).InPlace();
            return node;
        }
        catch
        {
            if (node is not null)
                await node.DisposeAsync().InPlace();
            machine.Dispose();
            throw;
        }
    }

    private async Task<RaftKvException?> StoppedLaterAsync()
    {
        await Task.WhenAny(_opened.Task, _leftUnopened.Task).InPlace();
        return _node is { } node ? await node.Stopped.InPlace() : null;
    }

    private async ValueTask<CommandResult> ProposeLaterAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken)
    {
        await UntilOpenAsync(cancellationToken).InPlace();
        return await _node!.ProposeAsync(payload, cancellationToken).InPlace();
    }

    private async ValueTask ReadLaterAsync(CancellationToken cancellationToken)
    {
        await UntilOpenAsync(cancellationToken).InPlace();
        await _node!.ReadBarrierAsync(cancellationToken).InPlace();
    }

    private static RaftKvException Closed() =>
        new("The store was closed before it was open.", WriteOutcome.NotApplied) { Error = RaftKvError.Stopped };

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

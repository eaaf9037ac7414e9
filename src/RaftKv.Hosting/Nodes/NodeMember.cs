using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Running;
using RaftKv.Node;
using RaftKv.Storage.Disk;

namespace RaftKv.Hosting.Nodes;

/// <summary>Owns the node and the state machine of <c>AddRaftNode</c>, from before they are opened until they are closed.</summary>
[SuppressMessage("Usage", "CA2213", Justification = "The token source has no timer, and StopAsync closes the node.")]
internal sealed class NodeMember(
    RaftKvOptions hostingOptions, RaftNodeOptions options, Func<IStorageDirectory, IStateMachine> createMachine, LeaderJobCoordinator leaderJobs)
    : IHostedMember, IAsyncDisposable
{
    private const string DisputeMessage =
        "The members' states differ, and no majority agrees on one of them. Event 52 has each member's digest. Check that Apply is deterministic, "
        + "and then restore a backup or force a new cluster from the member whose state is correct.";

    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _closingSource = new();
    private readonly TaskCompletionSource _completion = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<RaftNode?> _openResult = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // An attempt creates a second state machine after it has set damaged files aside.
    private readonly Stack<IStateMachine> _undisposedMachines = [];
    private volatile RaftNode? _node;
    private volatile string _notOpenReason = "The node is not open yet.";
    private volatile bool _isDraining;
    private Task? _openAttempt;
    private Task? _closeTask;

    public RaftKvOptions HostingOptions => hostingOptions;

    public RaftNodeOptions Options => options;

    public LeaderJobCoordinator LeaderJobs => leaderJobs;

    public bool IsHandoverDelayed => leaderJobs.DelaysHandover;

    /// <summary>The node, or null until it is open.</summary>
    public RaftNode? Node => _node;

    /// <summary>The state machine of <see cref="Node"/>, which is set before the node.</summary>
    public IStateMachine? Machine { get; private set; }

    /// <summary>Completes with the open node, or with null if the member was closed first.</summary>
    public Task<RaftNode?> WhenOpen => _openResult.Task;

    public string NotOpenReason => _notOpenReason;

    public Task Completion => _completion.Task;

    public Exception? Fault => _node?.Status.StopReason;

    public ClusterHealth? Health => _node?.Status.Health;

    public string? Conflict => _node?.Conflict ?? (_node is { Status.IsStateDisputed: true } ? DisputeMessage : null);

    public Task OpenAsync()
    {
        lock (_lock)
        {
            if (_closeTask is not null)
                return Task.FromException(ClosedError());
            if (_openAttempt is null or { IsFaulted: true })
                _openAttempt = RunOpenAttemptAsync();
            return _openAttempt;
        }
    }

    /// <summary>Returns the open node. If the host has not started yet, this opens it.</summary>
    public async ValueTask<RaftNode> GetNodeAsync(CancellationToken cancellationToken)
    {
        if (_node is { } node)
            return node;
        lock (_lock)
        {
            // Callers get a failure's reason from NotOpenReason, so the exception only has to be observed.
            if (_openAttempt is null)
                _ = OpenAsync().ContinueWith(static task => task.Exception, default, TaskContinuationOptions.None, TaskScheduler.Default);
        }
        try
        {
            return await WhenOpen.WaitAsync(options.RequestTimeout, options.TimeProvider, cancellationToken).ConfigureAwait(false)
                ?? throw ClosedError();
        }
        catch (TimeoutException)
        {
            throw new RaftKvException(_notOpenReason, WriteOutcome.NotApplied) { Error = RaftKvError.NotOpen };
        }
    }

    public async Task ConfirmQuorumAsync(CancellationToken cancellationToken) =>
        await (await GetNodeAsync(cancellationToken).ConfigureAwait(false)).ReadBarrierAsync(cancellationToken).ConfigureAwait(false);

    public Task PrepareStopAsync(TimeSpan gracePeriod)
    {
        Task handoverTask = leaderJobs.PrepareStopAsync(_node, gracePeriod);
        _isDraining = true;
        return handoverTask;
    }

    public void EndShutdownGracePeriod() => ((ILocalRaftNode?)_node)?.EndShutdownGracePeriod();

    public Task CloseAsync()
    {
        lock (_lock)
            return _closeTask ??= RunCloseAsync(_openAttempt ?? Task.CompletedTask);
    }

    public ValueTask DisposeAsync() => new(CloseAsync().ToApplication());

    public void LogOpened(ILogger logger) => HostingLog.NodeOpened(logger, _node!.NodeId, options.ClusterId);

    public void LogRetry(ILogger logger, RaftKvException failure) => HostingLog.NodeTriesAgain(logger, failure.Message, FindUnexpectedCause(failure));

    public void LogNotOpened(ILogger logger, RaftKvException failure, string advice) =>
        HostingLog.NodeNotOpened(logger, failure.Message + advice, FindUnexpectedCause(failure));

    // The library's own errors need no stack trace, but an exception from the application's code does.
    private static Exception? FindUnexpectedCause(RaftKvException failure) => failure.Error == RaftKvError.NotOpen ? failure.InnerException : null;

    private static RaftKvException ClosedError() =>
        new("The application stopped before its node was opened.", WriteOutcome.NotApplied) { Error = RaftKvError.Stopped };

    private async Task RunOpenAttemptAsync()
    {
        try
        {
            RaftNode node = await StartNodeAsync().ConfigureAwait(false);
            Machine = _undisposedMachines.Peek();
            _node = node;
            _openResult.SetResult(node);
            _ = ReportFaultAsync(node);
        }
        catch (OperationCanceledException) when (_closingSource.IsCancellationRequested)
        {
            throw ClosedError();
        }
        catch (RaftKvException failure)
        {
            _notOpenReason = failure.Message;
            throw;
        }
        catch (Exception failure)
        {
            _notOpenReason = $"Opening the node and its state machine threw {failure.GetType().Name}: {failure.Message}";
            throw new RaftKvException(_notOpenReason, WriteOutcome.NotApplied, null, failure) { Error = RaftKvError.NotOpen };
        }
    }

    private async Task<RaftNode> StartNodeAsync()
    {
        RaftNode? node = null;
        try
        {
            node = await RaftNode.StartAsync(options, CreateMachine, _closingSource.Token).ConfigureAwait(false);
            await StoreStartupWaiter.WaitForReplayAsync(node, options.RequestTimeout, options.TimeProvider, _closingSource.Token).ToApplication()
                .ConfigureAwait(false);
            return node;
        }
        catch
        {
            await (node?.StopAsync(DisposeMachinesAsync) ?? DisposeMachinesAsync().AsTask()).ConfigureAwait(false);
            throw;
        }
    }

    private IStateMachine CreateMachine(IStorageDirectory directory)
    {
        IStateMachine machine = createMachine(directory)
            ?? throw new InvalidOperationException("The factory of AddRaftNode returned null. Return a new state machine from each call.");
        _undisposedMachines.Push(machine);
        return machine;
    }

    private async ValueTask DisposeMachinesAsync()
    {
        while (_undisposedMachines.TryPop(out IStateMachine? machine))
        {
            if (machine is IAsyncDisposable disposable)
                await disposable.DisposeAsync().ConfigureAwait(false);
            else
                (machine as IDisposable)?.Dispose();
        }
    }

    private async Task ReportFaultAsync(RaftNode node)
    {
        // Reading the exception marks it as observed, in case the host never started.
        if (await node.Stopped.ConfigureAwait(false) is { } fault && _completion.TrySetException(fault))
            _ = Completion.Exception;
    }

    // Awaits in place, because the host blocks on this task while the thread pool may be starved.
    private async Task RunCloseAsync(Task openAttempt)
    {
        try
        {
            if (!openAttempt.IsCompleted)
                await _closingSource.CancelAsync().InPlace();
            await Task.WhenAny(openAttempt).InPlace();
            if (_node is not ILocalRaftNode node)
                return;
            if (_isDraining)
                await node.WaitUntilMayCloseAsync().InPlace();
            await node.StopAsync(DisposeMachinesAsync).InPlace();
        }
        finally
        {
            _openResult.TrySetResult(null);
            _completion.TrySetResult();
        }
    }
}

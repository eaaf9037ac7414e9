using System.Net;
using System.Runtime.CompilerServices;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Node.Threads;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node;

/// <summary>
/// Runs many Raft groups in one process. They share a directory, a log with group commit, one connection for each peer, and a clock. Each group has
/// its own leader, members and state machine. Thread-safe.
/// </summary>
/// <remarks>A group that stops or faults does not affect the others. If the log cannot be written, the host and all its groups fault.</remarks>
public sealed class NodeHost : IAsyncDisposable
{
    private readonly RaftNodeOptions _options;
    private readonly HostRuntime _runtime;
    private readonly Lock _lock = new();

    // Null while a group is being opened.
    private readonly Dictionary<GroupId, RaftNode?> _groups = [];
    private readonly TaskCompletionSource<RaftKvException?> _stopCompletion = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // Operations that open or forget groups. They use the directory, so the host stays open until they finish.
    private readonly HashSet<Task> _inFlightTasks = [];
    private Task? _disposeTask;

    private NodeHost(RaftNodeOptions options, HostRuntime runtime)
    {
        _options = options;
        _runtime = runtime;
    }

    /// <summary>The host's ID, which is also its member ID in each group.</summary>
    public NodeId NodeId => _options.NodeId;

    /// <summary>The address that the host listens on, or null if it opened no socket.</summary>
    public IPEndPoint? ListenEndPoint => _runtime.ListenEndPoint;

    /// <summary>The groups that are running on this host, in no particular order.</summary>
    public IReadOnlyList<RaftNode> Groups
    {
        get
        {
            lock (_lock)
                return [.. _groups.Values.OfType<RaftNode>().Where(node => !node.Stopped.ToLibrary().IsCompleted)];
        }
    }

    /// <summary>
    /// The groups that have data in the log, whether they run or not, in ascending order. A group that does not run keeps its entries
    /// until it runs again or you call <see cref="ForgetGroupAsync"/>.
    /// </summary>
    public IReadOnlyList<GroupId> StoredGroups
    {
        get
        {
            lock (_lock)
            {
                RequireOpen();
                return WalGroupIdMapper.ListStoredGroups(_runtime.Log);
            }
        }
    }

    /// <summary>Completes when the host has stopped. The result is null if it was disposed, and otherwise the error that stopped it.</summary>
    public Task<RaftKvException?> Stopped => _stopCompletion.Task;

    /// <summary>Opens a host. No group runs until you start it.</summary>
    /// <param name="options">
    /// The host's options. <see cref="RaftNodeOptions.Members"/> lists the hosts. Request limits and timeouts apply to each group.
    /// </param>
    /// <param name="cancellationToken">Cancels opening.</param>
    /// <exception cref="RaftKvException">The host cannot start; see the message.</exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public static async Task<NodeHost> OpenAsync(RaftNodeOptions options, CancellationToken cancellationToken = default)
    {
        NodeOptionsValidator.ThrowIfInvalid(options);
        if (options.UsesDiscovery)
            throw InvalidOptionsError("Peers and PeerSource work only for a node with one group. A NodeHost needs Members.");
        cancellationToken.ThrowIfCancellationRequested();
        HostRuntime runtime = await DedicatedThreadContext.RunOnNewThreadAsync(
            "RaftKv opening", () => StorageExceptionTranslator.Run(() => MemberStarter.OpenHost(options))).InPlace();
        runtime.EnableSharedLogCompaction();
        runtime.Start();
        NodeHost host = new(options, runtime);
        _ = runtime.WorkThreads.RunAsync(host.CloseWhenFaultedAsync);
        return host;
    }

    /// <summary>Returns a group that is running on this host, or null.</summary>
    public RaftNode? Find(GroupId group)
    {
        lock (_lock)
            return _groups.GetValueOrDefault(group) is { Stopped.IsCompleted: false } node ? node : null;
    }

    /// <summary>Starts a group with an existing state machine, which is in memory or has its own storage.</summary>
    /// <param name="group">The group's ID. A group that ran here before continues from the log.</param>
    /// <param name="members">The initial members, including this host, or empty for all hosts. Used only if the group is new.</param>
    /// <param name="machine">The state machine. The caller disposes of it after the group.</param>
    /// <param name="cancellationToken">Cancels starting.</param>
    /// <returns>The group's node. Disposing of it stops only this group.</returns>
    /// <exception cref="RaftKvException">The group cannot start; see the message. Other groups are not affected.</exception>
    public Task<RaftNode> StartGroupAsync(
        GroupId group, IReadOnlyCollection<NodeId> members, IStateMachine machine, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(machine);
        return OpenGroupAsync(
            group, members, machine is InMemoryStateMachine ? _runtime.CreateStateMachineFactory(group, _ => machine) : _ => machine,
            cancellationToken);
    }

    /// <summary>Starts a group with a state machine that keeps its files in the host's directory.</summary>
    /// <param name="group">The group's ID. A group that ran here before continues from the log.</param>
    /// <param name="members">The initial members, including this host, or empty for all hosts. Used only if the group is new.</param>
    /// <param name="openMachine">
    /// Opens the state machine in its directory: <c>store</c> for group 0, and <c>groups/N</c> for group N. The caller disposes of it after the
    /// group, even if starting fails. If it throws <see cref="StorageCorruptException"/> and the state can be rebuilt, the damaged files are renamed
    /// and it is called again; see <see cref="MachineFiles"/>.
    /// </param>
    /// <param name="cancellationToken">Cancels starting.</param>
    /// <returns>The group's node. Disposing of it stops only this group.</returns>
    /// <exception cref="RaftKvException">The group cannot start; see the message. Other groups are not affected.</exception>
    public Task<RaftNode> StartGroupAsync(
        GroupId group,
        IReadOnlyCollection<NodeId> members,
        Func<IStorageDirectory, IStateMachine> openMachine,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(openMachine);
        return OpenGroupAsync(group, members, _runtime.CreateStateMachineFactory(group, openMachine), cancellationToken);
    }

    /// <summary>
    /// Deletes this host's data of a group: its log entries and its state machine's files. Call this after the host was removed from the group. If
    /// the host is still a member and starts the group again, it is treated as having lost its disk.
    /// </summary>
    /// <param name="group">A group that is not running here. Nothing happens if the host has no data of it.</param>
    /// <param name="cancellationToken">Cancels the call before it begins.</param>
    /// <exception cref="RaftKvException">The group is running, or the deletion failed. Repeating the call completes it.</exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder))]
    public async Task ForgetGroupAsync(GroupId group, CancellationToken cancellationToken = default)
    {
        InitialConfigurationFactory.RequireValidGroupId(group);
        ReserveGroupId(group, "is running on this host; stop it before you call ForgetGroupAsync");
        bool ForgetGroup() => StorageExceptionTranslator.Run(() =>
        {
            _runtime.DeleteGroup(group);
            return true;
        });
        try
        {
            await RunTrackedOperationAsync(ForgetGroup, cancellationToken).InPlace();
        }
        finally
        {
            lock (_lock)
                _groups.Remove(group);
        }
    }

    /// <summary>Stops all groups in parallel, as <see cref="RaftNode.DisposeAsync"/> does, and closes connections and files.</summary>
    public ValueTask DisposeAsync()
    {
        lock (_lock)
            _disposeTask ??= _runtime.WorkThreads.RunAsync(() => CloseAsync(null));
        return new ValueTask(_disposeTask).ToApplication();
    }

    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    private async Task<RaftNode> OpenGroupAsync(
        GroupId group, IReadOnlyCollection<NodeId> members, Func<EntryStore, IStateMachine> openMachine, CancellationToken cancellationToken)
    {
        NodeId[] initialMembers = InitialConfigurationFactory.ResolveMembers(group, members, _options);
        ReserveGroupId(group, "is already running on this host");
        GroupRuntime Open() =>
            StorageExceptionTranslator.Run(() => MemberStarter.OpenGroup(_runtime, group, initialMembers, _options, openMachine, ownsHost: false))
                .RequireSupportedLogFormat();
        try
        {
            GroupRuntime runtime = await RunTrackedOperationAsync(Open, cancellationToken).InPlace();
            RaftNode node = new(_options, runtime);
            RegisterGroup(group, node);
            runtime.Start();
            await runtime.ConfirmStartAsync(cancellationToken).InPlace();
            _ = ReleaseWhenStoppedAsync(group, node);
            return node;
        }
        catch
        {
            lock (_lock)
                _groups.Remove(group);
            throw;
        }
    }

    private void ReserveGroupId(GroupId group, string alreadyRunningText)
    {
        lock (_lock)
        {
            RequireOpen();
            if (_groups.TryGetValue(group, out RaftNode? node) && node?.Stopped.IsCompleted != true)
                throw InvalidOptionsError($"Group {group} {alreadyRunningText}.");
            if (node is { AreLogWritesDone: false })
                throw PendingWritesError(group);
            _groups[group] = null;
        }
    }

    // Starts an operation that uses the directory, and tracks it so that closing waits for it.
    private Task<T> RunTrackedOperationAsync<T>(Func<T> action, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        lock (_lock)
        {
            RequireOpen();
            _inFlightTasks.RemoveWhere(static task => task.IsCompleted);
            Task<T> task = DedicatedThreadContext.RunOnNewThreadAsync("RaftKv opening", action);
            _inFlightTasks.Add(task);
            return task;
        }
    }

    // Registers a group, unless the host was closed while the group was opening. Nothing would stop the group in that case.
    private void RegisterGroup(GroupId group, RaftNode node)
    {
        lock (_lock)
        {
            RequireOpen();
            _groups[group] = node;
        }
    }

    // Lets a stopped group and its state be collected. It stays registered if the host must still report its pending writes or failed disposal.
    private async Task ReleaseWhenStoppedAsync(GroupId group, RaftNode node)
    {
        AmbientContext.Clear();
        await node.Stopped.InPlace();
        Task disposal = node.DisposeAsync().AsTaskInPlace();
        await disposal.WhenEnded().InPlace();
        lock (_lock)
        {
            _inFlightTasks.RemoveWhere(static task => task.IsCompleted);
            if (disposal.Exception is null && node.AreLogWritesDone && _groups.GetValueOrDefault(group) == node)
                _groups.Remove(group);
        }
    }

    private void RequireOpen()
    {
        if (_disposeTask is not null)
            throw NodeErrorFactory.Stopped();
    }

    private async Task CloseWhenFaultedAsync()
    {
        RaftKvException error = await _runtime.WhenFaulted.OnExecutor();
        lock (_lock)
            _disposeTask ??= _runtime.WorkThreads.RunAsync(() => CloseAsync(error));
        await _disposeTask.OnExecutor();
    }

    private async Task CloseAsync(RaftKvException? error)
    {
        RaftNode[] runningNodes;
        Task[] inFlightTasks;
        lock (_lock)
            (runningNodes, inFlightTasks) = ([.. _groups.Values.OfType<RaftNode>()], [.. _inFlightTasks]);
        try
        {
            await Task.WhenAll(runningNodes.Select(node => node.DisposeAsync().AsTaskInPlace())).OnExecutor();
        }
        finally
        {
            // Close the host even if a state machine throws while stopping. Operations in flight report their errors to their own callers.
            await Task.WhenAll(inFlightTasks).OnExecutorIgnoringFailure();
            await _runtime.CloseAsync().OnExecutor();
            _runtime.UnlockDirectory();
            _stopCompletion.TrySetResult(error);
        }
    }

    // The error for a stopped group whose writes still wait for disk space. A queued vote or acknowledgement is sent once there is space. A new run
    // of the group would not know of it, and could contradict it.
    private static RaftKvException PendingWritesError(GroupId group) => new(
        $"The disk still has no space for the writes that group {group} had pending when it stopped. Free some space and try again.",
        WriteOutcome.NotApplied)
    { Error = RaftKvError.NoSpace };

    private static RaftKvException InvalidOptionsError(string message) =>
        new(message, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
}

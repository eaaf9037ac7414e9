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
    private readonly HostRuntime _runtime;
    private readonly HostGroupTable _groups;
    private readonly Lock _lock = new();
    private readonly TaskCompletionSource<RaftKvException?> _stopCompletion = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // Operations that open or forget groups. They use the directory, so the host stays open until they finish.
    private readonly HashSet<Task> _inFlightTasks = [];
    private Task? _disposeTask;

    private NodeHost(RaftNodeOptions options, HostRuntime runtime)
    {
        _runtime = runtime;
        _groups = new HostGroupTable(runtime, options);
    }

    /// <summary>The host's ID, which is also its member ID in each group.</summary>
    public NodeId NodeId => _runtime.Options.NodeId;

    /// <summary>The address that the host listens on, or null if it opened no socket.</summary>
    public IPEndPoint? ListenEndPoint => _runtime.ListenEndPoint;

    /// <summary>The groups that are running on this host, in no particular order.</summary>
    public IReadOnlyList<RaftNode> Groups => _groups.Running;

    /// <summary>
    /// The groups that have data in the log, whether they run or not, in ascending order. A group that does not run keeps its entries
    /// until it runs again or you call <see cref="ForgetGroupAsync"/>.
    /// </summary>
    public IReadOnlyList<GroupId> StoredGroups => _groups.Stored;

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
        options = options.Copy();
        if (options.UsesDiscovery)
        {
            throw new RaftKvException("Peers and PeerSource work only for a node with one group. A NodeHost needs Members.", WriteOutcome.NotApplied)
            { Error = RaftKvError.InvalidOptions };
        }
        cancellationToken.ThrowIfCancellationRequested();
        HostRuntime runtime = await DedicatedThreadContext.RunOnNewThreadAsync(
            "RaftKv opening", () => StorageExceptionTranslator.Run(() => MemberStarter.OpenHost(options))).InPlace();
        runtime.PrepareForManyGroups();
        runtime.Start();
        NodeHost host = new(options, runtime);
        _ = runtime.WorkThreads.RunAsync(host.CloseWhenFaultedAsync);
        return host;
    }

    /// <summary>Returns a group that is running on this host, or null.</summary>
    public RaftNode? Find(GroupId group) => _groups.Find(group);

    /// <summary>Creates or resumes a group with an existing state machine, which is in memory or has its own storage.</summary>
    /// <param name="group">The group's ID. A group that ran here before continues from the log.</param>
    /// <param name="members">
    /// The initial members, including this host, or empty for all hosts in <see cref="RaftNodeOptions.Members"/>. You can also name a host that a
    /// running group has as a member. A stored group keeps its own members. If it has never changed them, and lacks half of this list or more, it
    /// does not start.
    /// </param>
    /// <param name="machine">The state machine. The caller disposes of it after the group.</param>
    /// <param name="cancellationToken">Cancels starting.</param>
    /// <returns>The group's node, once its initial members are durable on this host. Disposing of it stops only this group.</returns>
    /// <remarks>
    /// The call waits for no other host, and concurrent calls share a flush.
    /// Call it only for a group's initial members. Hosts that lack the group bootstrap it, even if it exists on other hosts. To add a replica or to
    /// restart one, call <see cref="JoinGroupAsync(GroupId, IStateMachine, CancellationToken)"/>. A host that has
    /// <see cref="ForgetGroupAsync">forgotten</see> the group never bootstraps it again, so a new group needs a new ID.
    /// </remarks>
    /// <exception cref="RaftKvException">The group cannot start; see the message. Other groups are not affected.</exception>
    public Task<RaftNode> StartGroupAsync(
        GroupId group, IReadOnlyCollection<NodeId> members, IStateMachine machine, CancellationToken cancellationToken = default)
    {
        Func<EntryStore, IStateMachine> factory = CreateFactory(group, machine);
        return OpenGroupAsync(group, () => _groups.PrepareStart(group, members, factory), cancellationToken);
    }

    /// <summary>Creates or resumes a group with a state machine that keeps its files in the host's directory.</summary>
    /// <param name="group">The group's ID. A group that ran here before continues from the log.</param>
    /// <param name="members">
    /// <inheritdoc cref="StartGroupAsync(GroupId, IReadOnlyCollection{NodeId}, IStateMachine, CancellationToken)" path="/param[@name='members']"/>
    /// </param>
    /// <param name="openMachine">
    /// Opens the state machine in its directory: <c>store</c> for group 0, and <c>groups/N</c> for group N. The caller disposes of it after the
    /// group, even if starting fails. If it throws <see cref="StorageCorruptException"/> and the state can be rebuilt, the damaged files are renamed
    /// and it is called again.
    /// </param>
    /// <param name="cancellationToken">Cancels starting.</param>
    /// <inheritdoc cref="StartGroupAsync(GroupId, IReadOnlyCollection{NodeId}, IStateMachine, CancellationToken)"/>
    public Task<RaftNode> StartGroupAsync(
        GroupId group,
        IReadOnlyCollection<NodeId> members,
        Func<IStorageDirectory, IStateMachine> openMachine,
        CancellationToken cancellationToken = default)
    {
        Func<EntryStore, IStateMachine> factory = CreateFactory(group, openMachine);
        return OpenGroupAsync(group, () => _groups.PrepareStart(group, members, factory), cancellationToken);
    }

    /// <summary>Resumes a stored group, or starts an empty replica of a group that exists on other hosts. It never bootstraps a group.</summary>
    /// <param name="group">The group's ID.</param>
    /// <param name="machine">The state machine, which is in memory or has its own storage. The caller disposes of it after the group.</param>
    /// <param name="cancellationToken">Cancels starting.</param>
    /// <returns>The group's node. Disposing of it stops only this group.</returns>
    /// <remarks>
    /// The call does not wait for a leader. An empty replica serves once a member has added this host with <see cref="ClusterMembers.AddAsync"/>.
    /// Until it has received data, <see cref="StoredGroups"/> does not list it.
    /// </remarks>
    /// <exception cref="RaftKvException">The group cannot start; see the message. Other groups are not affected.</exception>
    public Task<RaftNode> JoinGroupAsync(GroupId group, IStateMachine machine, CancellationToken cancellationToken = default)
    {
        Func<EntryStore, IStateMachine> factory = CreateFactory(group, machine);
        return OpenGroupAsync(group, () => _groups.PrepareJoin(group, factory), cancellationToken);
    }

    /// <summary>Resumes or joins a group with a state machine that keeps its files in the host's directory. It never bootstraps a group.</summary>
    /// <param name="group">The group's ID.</param>
    /// <param name="openMachine">
    /// Opens the state machine in its directory, as for
    /// <see cref="StartGroupAsync(GroupId, IReadOnlyCollection{NodeId}, Func{IStorageDirectory, IStateMachine}, CancellationToken)"/>.
    /// </param>
    /// <param name="cancellationToken">Cancels starting.</param>
    /// <inheritdoc cref="JoinGroupAsync(GroupId, IStateMachine, CancellationToken)"/>
    public Task<RaftNode> JoinGroupAsync(
        GroupId group, Func<IStorageDirectory, IStateMachine> openMachine, CancellationToken cancellationToken = default)
    {
        Func<EntryStore, IStateMachine> factory = CreateFactory(group, openMachine);
        return OpenGroupAsync(group, () => _groups.PrepareJoin(group, factory), cancellationToken);
    }

    /// <summary>
    /// Deletes this host's data of a group: its log entries and its state machine's files. Call this after the host was removed from the group. If
    /// the host is still a member and starts the group again, it is treated as having lost its disk.
    /// </summary>
    /// <param name="group">A group that is not running here. Nothing happens if the host has no data of it.</param>
    /// <param name="cancellationToken">Cancels the call before it begins.</param>
    /// <remarks>
    /// The host remembers the ID. It can join the group again, but never bootstraps it, because a host that has missed the deletion could return with
    /// the old data. So a group that all of its hosts have forgotten starts without ever getting a leader. Give a new group a new ID.
    /// </remarks>
    /// <exception cref="RaftKvException">The group is running, or the deletion failed. Repeating the call completes it.</exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder))]
    public async Task ForgetGroupAsync(GroupId group, CancellationToken cancellationToken = default)
    {
        Action forget = _groups.PrepareForget(group);
        await RunOnOwnThreadAsync(group, () =>
        {
            forget();
            return true;
        }, cancellationToken).InPlace();
    }

    /// <summary>Stops all groups in parallel, as <see cref="RaftNode.DisposeAsync"/> does, and closes connections and files.</summary>
    public ValueTask DisposeAsync() => new ValueTask(BeginClosing(error: null)).ToApplication();

    private Func<EntryStore, IStateMachine> CreateFactory(GroupId group, IStateMachine machine)
    {
        ArgumentNullException.ThrowIfNull(machine);
        return machine is InMemoryStateMachine ? _runtime.CreateStateMachineFactory(group, _ => machine) : _ => machine;
    }

    private Func<EntryStore, IStateMachine> CreateFactory(GroupId group, Func<IStorageDirectory, IStateMachine> openMachine)
    {
        ArgumentNullException.ThrowIfNull(openMachine);
        return _runtime.CreateStateMachineFactory(group, openMachine);
    }

    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    private async Task<RaftNode> OpenGroupAsync(GroupId group, Func<Func<RaftNode>> prepare, CancellationToken cancellationToken)
    {
        RaftNode node = await RunOnOwnThreadAsync(group, prepare(), cancellationToken).InPlace();
        await node.Runtime.StoreInitialMembersAsync(cancellationToken).InPlace();
        await node.Runtime.ConfirmStartAsync(cancellationToken).InPlace();
        return node;
    }

    // Runs the blocking step of an operation, and tracks it so that closing waits for it.
    private async Task<T> RunOnOwnThreadAsync<T>(GroupId group, Func<T> step, CancellationToken cancellationToken)
    {
        Task<T> task;
        lock (_lock)
        {
            if (cancellationToken.IsCancellationRequested || _disposeTask is not null)
            {
                _groups.CancelReservation(group);
                cancellationToken.ThrowIfCancellationRequested();
                throw NodeErrorFactory.Stopped();
            }
            _inFlightTasks.Add(task = DedicatedThreadContext.RunOnNewThreadAsync("RaftKv opening", step));
        }
        try
        {
            return await task.InPlace();
        }
        finally
        {
            lock (_lock)
                _inFlightTasks.Remove(task);
        }
    }

    private async Task CloseWhenFaultedAsync() => await BeginClosing(await _runtime.WhenFaulted.OnExecutor()).OnExecutor();

    private Task BeginClosing(RaftKvException? error)
    {
        lock (_lock)
        {
            (RaftNode[] runningNodes, Task[] inFlightTasks) = (_groups.Close(), [.. _inFlightTasks]);
            return _disposeTask ??= _runtime.WorkThreads.RunAsync(() => CloseAsync(runningNodes, inFlightTasks, error));
        }
    }

    private async Task CloseAsync(RaftNode[] runningNodes, Task[] inFlightTasks, RaftKvException? error)
    {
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
}

using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Node.Threads;
using RaftKv.Node.Workers;
using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>Starts, joins and forgets the groups of a host. Thread-safe. It starts no thread, so the simulator runs it too.</summary>
/// <remarks>
/// An operation has two steps. The first validates it and reserves the group's ID, without blocking. It returns the second step, which blocks on the
/// disk. The caller must run that step, or call <see cref="CancelReservation"/>.
/// </remarks>
/// <param name="host">The host.</param>
/// <param name="options">The options of each group.</param>
internal sealed class HostGroupTable(HostRuntime host, RaftNodeOptions options)
{
    private readonly Lock _lock = new();

    // Null while the ID is reserved.
    private readonly Dictionary<GroupId, RaftNode?> _groups = [];
    private bool _isClosed;

    /// <inheritdoc cref="NodeHost.Groups"/>
    public IReadOnlyList<RaftNode> Running
    {
        get
        {
            lock (_lock)
                return [.. _groups.Values.OfType<RaftNode>().Where(static node => !node.Stopped.ToLibrary().IsCompleted)];
        }
    }

    /// <inheritdoc cref="NodeHost.StoredGroups"/>
    public IReadOnlyList<GroupId> Stored
    {
        get
        {
            lock (_lock)
            {
                RequireOpen();
                return WalGroupIdMapper.ListStoredGroups(host.Log);
            }
        }
    }

    /// <inheritdoc cref="NodeHost.Find"/>
    public RaftNode? Find(GroupId group)
    {
        lock (_lock)
            return _groups.GetValueOrDefault(group) is { Stopped.IsCompleted: false } node ? node : null;
    }

    /// <summary>Prepares to resume a stored group, or else to bootstrap it with the given members.</summary>
    /// <exception cref="RaftKvException">The arguments are invalid, the group is in use, or the host is closed.</exception>
    public Func<RaftNode> PrepareStart(GroupId group, IReadOnlyCollection<NodeId> members, Func<EntryStore, IStateMachine> openMachine)
    {
        // A stored group has its members' addresses in the log. The host knows them only once that group runs.
        bool isInLog = !host.Log.State(group.Value).IsEmpty;
        NodeId[] initialMembers = InitialConfigurationFactory.ResolveMembers(
            group, members, options, isKnownHost: member => isInLog || host.Peers.FindAddress(member) is not null);
        return PrepareOpening(group, initialMembers, openMachine);
    }

    /// <summary>Prepares to resume a stored group, or else to wait until its leader adds this host.</summary>
    /// <inheritdoc cref="PrepareStart" path="/exception"/>
    public Func<RaftNode> PrepareJoin(GroupId group, Func<EntryStore, IStateMachine> openMachine)
    {
        InitialConfigurationFactory.RequireValidGroupId(group);
        return host.Transport.IsStandalone && !Stored.Contains(group)
            ? throw InvalidOptionsError(
                $"Host {options.NodeId} has no data of group {group}, and no other host can reach it. To join the group, set Listen or Members. "
                + "To create the group, call StartGroupAsync.")
            : PrepareOpening(group, initialMembers: null, openMachine);
    }

    /// <summary>Prepares to delete a group's data.</summary>
    /// <inheritdoc cref="PrepareStart" path="/exception"/>
    public Action PrepareForget(GroupId group)
    {
        InitialConfigurationFactory.RequireValidGroupId(group);
        Reserve(group, "is running on this host; stop it before you call ForgetGroupAsync");
        return () =>
        {
            try
            {
                StorageExceptionTranslator.Run(() => host.DeleteGroup(group));
            }
            finally
            {
                CancelReservation(group);
            }
        };
    }

    public void CancelReservation(GroupId group)
    {
        lock (_lock)
            _groups.Remove(group);
    }

    /// <summary>Refuses all further operations, and returns the nodes that the caller must dispose of.</summary>
    public RaftNode[] Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            return [.. _groups.Values.OfType<RaftNode>()];
        }
    }

    private Func<RaftNode> PrepareOpening(GroupId group, NodeId[]? initialMembers, Func<EntryStore, IStateMachine> openMachine)
    {
        Reserve(group, "is already running on this host");
        return () =>
        {
            RaftNode node = OpenAndRegister(group, initialMembers, openMachine);
            node.Runtime.Start();
            _ = ReleaseWhenStoppedAsync(group, node);
            return node;
        };
    }

    private RaftNode OpenAndRegister(GroupId group, NodeId[]? initialMembers, Func<EntryStore, IStateMachine> openMachine)
    {
        try
        {
            RaftNode node = new(options, Open(group, initialMembers, openMachine));
            lock (_lock)
            {
                // Nothing would stop a group that opens after the host has closed.
                RequireOpen();
                return _groups[group] = node;
            }
        }
        catch
        {
            host.RemoveMembersOf(group);
            CancelReservation(group);
            throw;
        }
    }

    private GroupRuntime Open(GroupId group, NodeId[]? initialMembers, Func<EntryStore, IStateMachine> openMachine)
    {
        try
        {
            return StorageExceptionTranslator.Run(() => MemberStarter.OpenGroup(host, group, initialMembers, options, openMachine, ownsHost: false))
                .RequireSupportedLogFormat();
        }
        catch (RaftKvException refusal) when (refusal.Message.Contains(NodeErrorFactory.ReplaceDirectoryAdvice, StringComparison.Ordinal))
        {
            throw new RaftKvException(
                refusal.Message.Replace(NodeErrorFactory.ReplaceDirectoryAdvice, NodeErrorFactory.ReplaceGroupAdvice, StringComparison.Ordinal),
                refusal.Outcome, null, refusal.InnerException)
            { Error = refusal.Error };
        }
    }

    private void Reserve(GroupId group, string alreadyRunningText)
    {
        lock (_lock)
        {
            RequireOpen();
            if (_groups.TryGetValue(group, out RaftNode? node) && node is null)
                throw InvalidOptionsError($"Another call is starting or forgetting group {group} on this host. Wait until it has returned.");
            if (node is { Stopped.IsCompleted: false })
                throw InvalidOptionsError($"Group {group} {alreadyRunningText}.");
            if (node is { Runtime.AreLogWritesDone: false })
                throw PendingWritesError(group);
            _groups[group] = null;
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
            if (disposal.Exception is null && node.Runtime.AreLogWritesDone && _groups.GetValueOrDefault(group) == node)
                _groups.Remove(group);
        }
    }

    private void RequireOpen()
    {
        if (_isClosed)
            throw NodeErrorFactory.Stopped();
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

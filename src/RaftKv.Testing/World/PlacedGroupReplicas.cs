using RaftKv.Node;
using RaftKv.Node.Persistence;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Testing.World;

/// <summary>
/// Keeps one group running on the hosts that should have it and forgotten on the others, as an application does with a <see cref="NodeHost"/>. It
/// compares every state of every replica with the group's own history.
/// </summary>
internal sealed class PlacedGroupReplicas(SimulatedCluster cluster, GroupId id, long checkpointBytes)
{
    private readonly SortedDictionary<NodeId, Replica> _replicas = [];

    // The hosts whose call to start the group has returned. After a restart they join it, as the guide says.
    private readonly HashSet<NodeId> _startedHosts = [];
    private long _commandCountMax;

    public GroupId Id => id;

    /// <summary>The hosts on which the group should run.</summary>
    public SortedSet<NodeId> Hosts { get; } = [];

    /// <summary>The hosts that must stop and forget the group. Each leaves this set when its call has returned.</summary>
    public SortedSet<NodeId> HostsToForget { get; } = [];

    /// <summary>The members with which hosts start the group, or null if they join it.</summary>
    public NodeId[]? InitialMembers { get; set; }

    /// <summary>The only host that may stop because it was removed.</summary>
    public NodeId LeavingHost { get; set; }

    /// <summary>Whether the group has no members, so that no replica may have a list of members or a command.</summary>
    public bool IsDeleted { get; set; }

    public IEnumerable<RaftNode> Running => Hosts.Select(Find).OfType<RaftNode>();

    /// <summary>Whether every host has applied every command that any replica has ever applied.</summary>
    public bool HaveConverged => Hosts.All(host => Find(host) is not null && _replicas[host].Machine.AppliedCommandCount == _commandCountMax);

    /// <summary>Returns the replica that runs in a host's current process, or null.</summary>
    public RaftNode? Find(NodeId host) =>
        FindInCurrentProcess(host) is { Status.StopReason: null } node && !HostsToForget.Contains(host) ? node : null;

    /// <summary>Starts, stops or forgets the group on each host that is working.</summary>
    public void Reconcile()
    {
        foreach (SimulatedNode host in cluster.Nodes.Where(static host => host is { IsWorking: true, IsPaused: false }))
            host.RunInProcess(() => RunAndCheckFailure(host, () => Reconcile(host, host.HostGroups!)));
    }

    private RaftNode? FindInCurrentProcess(NodeId host) =>
        _replicas.GetValueOrDefault(host) is { } replica && cluster.Node(host) is { IsWorking: true } node && replica.BootNumber == node.BootNumber
            ? replica.Node
            : null;

    private void Reconcile(SimulatedNode host, HostGroupTable groups)
    {
        if (FindInCurrentProcess(host.Id) is { } node)
        {
            Supervise(host, node);
        }
        else if (HostsToForget.Contains(host.Id))
        {
            cluster.TraceEvent(host.Id, "forgets group", id.Value);
            _startedHosts.Remove(host.Id);
            groups.PrepareForget(id)();
            HostsToForget.Remove(host.Id);
            Require(!groups.Stored.Contains(id), host, "is still stored after it was forgotten");
        }
        else if (Hosts.Contains(host.Id))
        {
            Open(host, groups);
        }
        else
        {
            Require(!groups.Stored.Contains(id), host, "is stored, although the host has forgotten it or never had it");
        }
    }

    private void Supervise(SimulatedNode host, RaftNode node)
    {
        Require(!IsDeleted || node.Status.Raft.Configuration.Voters.IsEmpty, host, "has members, although it was deleted");
        if (node.Runtime.StatusPublisher.Stopped is not { IsCompleted: true } stopped)
        {
            if (HostsToForget.Contains(host.Id))
                _ = node.Runtime.DisposeAsync().AsTask();
            return;
        }
        _replicas.Remove(host.Id);
        if (stopped.Result is { Error: RaftKvError.Removed })
            Require(host.Id == LeavingHost, host, "has stopped as a removed member, although the host is a member");
        else if (stopped.Result is { } fault)
            throw fault;
    }

    private void Open(SimulatedNode host, HostGroupTable groups)
    {
        HashChainStateMachine machine = new((count, hash) =>
        {
            if (host.Disk.IsOff)
                return;
            _commandCountMax = Math.Max(_commandCountMax, count);
            Require(!IsDeleted, host, "has a command, although it was deleted");
            Require(cluster.InvariantChecker.MatchesRecordedHash(id, incarnation: 0, count, hash), host, $"has diverged after {count} commands");
        })
        { CheckpointBytes = checkpointBytes };
        int openCount = 0;
        Func<EntryStore, IStateMachine> openMachine = host.Runtime!.CreateStateMachineFactory(id, _ =>
        {
            Require(++openCount == 1, host, "has a corrupt checkpoint, and the simulation did not cause the corruption");
            return machine;
        });
        bool hasStarted = _startedHosts.Contains(host.Id);
        Require(!hasStarted || groups.Stored.Contains(id), host, "is not stored, although the call that started it has returned");
        NodeId[]? members = hasStarted ? null : InitialMembers;
        cluster.TraceEvent(host.Id, members is null ? "joins group" : "starts group", id.Value);
        RaftNode node = (members is null ? groups.PrepareJoin(id, openMachine) : groups.PrepareStart(id, members, openMachine))();
        _replicas[host.Id] = new Replica(node, machine, host.BootNumber);
        if (members is not null && !IsDeleted)
            _ = FinishStartAsync(host, groups, node);
    }

    // A start that fails has stopped the node, which Supervise then judges.
    private async Task FinishStartAsync(SimulatedNode host, HostGroupTable groups, RaftNode node)
    {
        Task start = node.Runtime.StoreInitialMembersAsync(CancellationToken.None);
        await start.WhenEnded().InPlace();
        if (start.Exception is not null || host.Disk.IsOff || host.HostGroups != groups)
            return;
        Require(groups.Stored.Contains(id), host, "is not stored when the call that starts it returns");
        _startedHosts.Add(host.Id);
    }

    // After a failed disk operation the application exits, and its supervisor restarts it. The cluster checks that the failure was injected.
    private void RunAndCheckFailure(SimulatedNode host, Action work)
    {
        try
        {
            work();
        }
        catch (RaftKvException failure) when (!host.Disk.IsOff)
        {
            if (failure.InnerException is not (StorageException and not StorageCorruptException))
                throw new SimulationException($"Group {id} of member {host.Id} has failed: {failure.Message}", failure);
            cluster.OnFaulted!(host, failure);
            host.Kill();
        }
        catch (RaftKvException)
        {
            host.Crash();
        }
    }

    private void Require(bool condition, SimulatedNode host, string violation)
    {
        if (!condition)
            cluster.FirstViolation ??= new SimulationException($"Group {id} of member {host.Id} {violation}.");
    }

    private sealed record Replica(RaftNode Node, HashChainStateMachine Machine, long BootNumber);
}

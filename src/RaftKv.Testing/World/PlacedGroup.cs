using RaftKv.Node;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.World;

/// <summary>The operator and the client of one group. Its operations run one after another, so that at most one replica lacks its data.</summary>
/// <remarks>An operation is an iterator that yields the condition for which it waits.</remarks>
internal sealed class PlacedGroup
{
    // Added to a group's ID to get that of the group with which it shares a log.
    private const long SharingGroupOffset = 1_000_000;

    private readonly SimulatedCluster _cluster;
    private readonly SplittableRandom _random;
    private readonly PlacedGroupReplicas _replicas;
    private readonly PlacedGroupReplicas _sharingReplicas;
    private readonly Queue<IEnumerable<Func<bool>>> _operations = new();
    private IEnumerator<Func<bool>>? _operation;
    private (RaftNode Node, SimulatedProposal Proposal, bool IsFinal)? _write;
    private LogIndex _commitIndex;
    private bool _hasWrittenAfterHealing;

    /// <summary>Creates a group on some hosts.</summary>
    public PlacedGroup(SimulatedCluster cluster, GroupId id, NodeId[] members, SplittableRandom random)
    {
        (_cluster, _random) = (cluster, random);
        _replicas = new PlacedGroupReplicas(cluster, id, checkpointBytes: random.Chance(0.7) ? 1 : long.MaxValue) { InitialMembers = members };
        _sharingReplicas = new PlacedGroupReplicas(cluster, new GroupId(id.Value + SharingGroupOffset), checkpointBytes: 1) { IsDeleted = true };
        _replicas.Hosts.UnionWith(members);
        Begin(WaitUntilBootstrapped());
    }

    public bool IsSettled => _operation is null && (_replicas.IsDeleted || (_hasWrittenAfterHealing && _replicas.HaveConverged));

    /// <summary>Adds a host that lacks the group, and then removes and forgets a member.</summary>
    public void Move() => _operations.Enqueue(MoveReplica());

    /// <summary>Removes a member, forgets the group there, and adds the same host back.</summary>
    public void AddBack() => _operations.Enqueue(RemoveAndAddBack());

    /// <summary>Forgets the group on a host that is still a member, which must be readmitted.</summary>
    public void Reset() => _operations.Enqueue(ForgetOnMember(PickHost));

    /// <summary>Forgets the group on all hosts, and starts its ID again, which must never give it members.</summary>
    public void Delete() => _operations.Enqueue(DeleteAndStartAgain());

    /// <summary>Redirects another group to this group's log on one host, as releases up to 0.9 could, and restarts that host.</summary>
    public void ShareLog(Action<NodeId> restart) => _operations.Enqueue(ShareLogOnMember(restart));

    public void Poll()
    {
        _replicas.Reconcile();
        _sharingReplicas.Reconcile();
        _commitIndex = _replicas.Running.Select(static node => node.Status.Raft.Commit).Append(_commitIndex).Max();
        Write();
        if (_operation is not null && _operation.Current() && !_operation.MoveNext())
            _operation = null;
        if (_operation is null && _operations.Count > 0 && !_cluster.ShouldExtraGroupsFinish && !_replicas.IsDeleted)
            Begin(_operations.Dequeue());
    }

    public override string ToString() => $"group {_replicas.Id} on [{string.Join(' ', _replicas.Hosts)}], "
        + $"{(_operation is null ? "no" : "an")} operation in flight, {string.Join("; ", _replicas.Running.Select(Describe))}";

    private static string Describe(RaftNode node) => $"{node.NodeId}: {node.Status.NotReadyReason ?? "ready"} ({node.Status.Raft.Configuration})";

    private void Begin(IEnumerable<Func<bool>> operation) => _operation = operation.GetEnumerator() is var steps && steps.MoveNext() ? steps : null;

    private void Write()
    {
        if (_write is { Proposal.IsOver: false } pending && _replicas.Find(pending.Node.NodeId) == pending.Node)
            return;
        _hasWrittenAfterHealing |= _write is { IsFinal: true, Proposal.Result: not null };
        _write = null;
        RaftNode[] nodes = [.. _replicas.Running.Where(static node => node.Status.Raft.Leader != NodeId.None)];
        if (_hasWrittenAfterHealing || nodes.Length == 0)
            return;
        byte[] command = new byte[8 + _random.Next(600)];
        _random.NextBytes(command);
        RaftNode proposer = nodes[_random.Next(nodes.Length)];
        SimulatedProposal proposal = new(command, proposer.Runtime.EnvelopePool);
        _write = (proposer, proposal, _cluster.ShouldExtraGroupsFinish && _operation is null);
        proposer.Runtime.Post(proposal);
    }

    private IEnumerable<Func<bool>> WaitUntilBootstrapped()
    {
        // A lost disk is recognized only after the group has recorded it.
        foreach (NodeId host in _replicas.InitialMembers!)
        {
            yield return () => _replicas.Find(host)?.Status.Raft is { } status && status.Commit >= status.ConfigurationIndex
                && status.Configuration.Incarnations.Length == _replicas.Hosts.Count;
        }
        _replicas.InitialMembers = null;
    }

    private IEnumerable<Func<bool>> MoveReplica()
    {
        NodeId[] freeHosts = [.. _cluster.Nodes.Select(static node => node.Id).Except(_replicas.Hosts)];
        if (freeHosts.Length == 0)
            yield break;
        NodeId leaving = PickHost();
        foreach (Func<bool> step in Add(freeHosts[_random.Next(freeHosts.Length)]).Concat(Remove(leaving)))
            yield return step;
    }

    private IEnumerable<Func<bool>> RemoveAndAddBack()
    {
        NodeId host = PickHost();
        foreach (Func<bool> step in _replicas.Hosts.Count > 1 ? Remove(host).Concat(Add(host)) : [])
            yield return step;
    }

    private IEnumerable<Func<bool>> ForgetOnMember(Func<NodeId> pickHost)
    {
        // The others must have a quorum to readmit it.
        if (_replicas.Hosts.Count < 3)
            yield break;
        NodeId host = pickHost();
        _replicas.HostsToForget.Add(host);
        yield return () => IsReady(host);
    }

    private IEnumerable<Func<bool>> DeleteAndStartAgain()
    {
        NodeId[] hosts = [.. _replicas.Hosts];
        yield return Forget(_replicas, hosts);
        (_replicas.IsDeleted, _replicas.InitialMembers) = (true, hosts);
        foreach (Func<bool> step in StartAndForget(_replicas, hosts))
            yield return step;
    }

    private IEnumerable<Func<bool>> ShareLogOnMember(Action<NodeId> restart)
    {
        if (_replicas.Hosts.Count < 3)
            yield break;
        // Only a group that was forgotten has a number that can be shared.
        SimulatedNode host = _cluster.Node(PickHost());
        foreach (Func<bool> step in ForgetOnMember(() => host.Id))
            yield return step;
        if (host.IsPaused)
            yield break;
        WriteAheadLog log = host.Runtime!.Log;
        PersistedGroupState redirect = new(default, LogPosition.Zero, Configuration.Empty)
        {
            MovedToWalGroupId = WalGroupIdMapper.Resolve(log, _replicas.Id.Value),
        };
        WalBatch batch = new();
        batch.SetState(_sharingReplicas.Id.Value, redirect.Encode());
        host.RunDiskWork(() => log.Append(batch));
        restart(host.Id);
        foreach (Func<bool> step in StartAndForget(_sharingReplicas, [host.Id]))
            yield return step;
        yield return () => IsReady(host.Id);
    }

    private static IEnumerable<Func<bool>> StartAndForget(PlacedGroupReplicas replicas, NodeId[] hosts)
    {
        replicas.Hosts.UnionWith(hosts);
        foreach (NodeId host in hosts)
            yield return () => replicas.Find(host) is not null;
        // Each poll checks the running replicas once more.
        yield return static () => true;
        yield return Forget(replicas, hosts);
    }

    private static Func<bool> Forget(PlacedGroupReplicas replicas, NodeId[] hosts)
    {
        replicas.Hosts.ExceptWith(hosts);
        replicas.HostsToForget.UnionWith(hosts);
        return () => replicas.HostsToForget.Count == 0;
    }

    private IEnumerable<Func<bool>> Add(NodeId host)
    {
        _replicas.Hosts.Add(host);
        yield return RequestUntilDone(MembershipChange.Add(host, SimulatedCluster.AddressOf(host)));
        yield return () => IsReady(host);
    }

    private IEnumerable<Func<bool>> Remove(NodeId host)
    {
        _replicas.LeavingHost = host;
        yield return RequestUntilDone(MembershipChange.Remove(host));
        yield return Forget(_replicas, [host]);
        _replicas.LeavingHost = NodeId.None;
    }

    // A deposed leader is not asked, because the change could seem to be in effect in its outdated configuration.
    private Func<bool> RequestUntilDone(MembershipChange change)
    {
        (RaftNode Leader, SimulatedMembership Request)? attempt = null;
        LogIndex commitIndexMin = _commitIndex;
        return () =>
        {
            if (attempt is { Request.Succeeded: true })
                return true;
            if (attempt is { Request.IsOver: false } pending && _replicas.Find(pending.Leader.NodeId) == pending.Leader)
                return false;
            RaftNode? leader = _replicas.Running.Where(node => node.Status.Raft is { Role: Role.Leader } status
                && status.Commit >= commitIndexMin).MaxBy(static node => node.Status.Raft.Term);
            if (leader is null)
                return false;
            _cluster.TraceEvent(leader.NodeId, $"is asked to {change} {attempt?.Request.Failure?.Message} in group", _replicas.Id.Value);
            attempt = (leader, new SimulatedMembership(change));
            leader.Runtime.Post(attempt.Value.Request);
            return false;
        };
    }

    private bool IsReady(NodeId host) => _replicas.Find(host)?.Status is { IsReady: true } status && status.Raft.Configuration.IsVoter(host);

    private NodeId PickHost() => _replicas.Hosts.ElementAt(_random.Next(_replicas.Hosts.Count));
}

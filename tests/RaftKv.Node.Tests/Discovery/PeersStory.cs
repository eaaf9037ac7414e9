using RaftKv.Node.Driver;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Discovery;

/// <summary>
/// A seeded life cycle of a service that only starts and stops replicas: a bootstrap under faults, then scaling, rollouts and moves under writes, and
/// sometimes a second deployment. It destroys a majority of the voters only through graceful shutdowns with a learner for each. At the end, all
/// running replicas must form one cluster that has every acknowledged write. Some seeds add a deployment in three zones.
/// </summary>
internal sealed class PeersStory(ulong seed) : IDisposable
{
    /// <summary>The number of steps in a full run.</summary>
    public const int Steps = 6;

    private const int GraceMillis = 30_000;

    private readonly PeersWorld _world = new(seed);
    private readonly List<SimulatedNode> _volumes = [];
    private readonly HashSet<NodeId> _destroyed = [];
    private readonly HashSet<NodeId> _everMembers = [];
    private readonly HashSet<NodeId> _removedByOperator = [];
    private readonly List<Task<PutResult>> _writes = [];
    private Configuration? _members;
    private int _interruptions;

    private SplittableRandom Random => _world.Random;

    /// <summary>Whether more than one bootstrap proposal was made.</summary>
    public bool HadRivalFoundings => _world.Foundings.Count > 1;

    /// <exception cref="SimulationException">An invariant was violated.</exception>
    /// <param name="steps">The number of steps after the bootstrap.</param>
    public void Run(int steps)
    {
        try
        {
            Report(steps);
            if (steps > 0 && Random.Chance(0.4))
                AddSecondDeployment(steps);
            Check();
            if (steps > 0 && Random.Chance(0.4))
            {
                using PlacedPods pods = new(seed);
                pods.BootstrapAndRollOut();
            }
        }
        catch (SimulationException e)
        {
            throw new SimulationException($"Seed {seed}: {e.Message}\n{_world.Notes}\n{_world.Neighbor?.Notes}", e);
        }
    }

    public void Dispose() => _world.Dispose();

    private void Report(int steps)
    {
        _world.Ticked = Ticked;
        Found();
        for (int step = 0; step < steps; step++)
            Live();
        Settle();
        UntilAllVotersRun();
    }

    private void Found()
    {
        Worsen();
        _world.Interrupt = replica =>
        {
            if (_interruptions++ < 20 && Random.Chance(0.15))
                Fail(replica);
        };

        // IDs are random, so the replica that proposes the initial members may start at any time.
        List<SimulatedNode> empty = [.. Enumerable.Range(0, _world.Voters + Random.Next(_world.Voters + 3)).Select(_ => _world.Cluster.AddNode())];
        empty.ForEach(static node => node.Kill());
        int pauseMax = Random.Chance(0.5) ? 1500 : 6000;
        foreach (SimulatedNode node in empty.OrderBy(_ => Random.NextUInt64()))
        {
            Start(node);
            _world.Run(Random.Chance(0.5) ? 0 : Random.Next(pauseMax));
            if (Random.Chance(0.15))
                Partition();
        }

        for (int faults = Random.Next(8); faults > 0; faults--)
        {
            if (Random.Chance(0.5))
                Partition();
            else if (Any() is { } replica)
                Fail(replica);
            _world.Run(Random.Next(3000));
        }

        _world.Interrupt = null;
        Settle();
    }

    private void Live()
    {
        Worsen();
        int step = Random.Next(10);
        _world.Note($"step {step}");
        if (step == 0)
            ScaleUp();
        else if (step == 1)
            ScaleDown();
        else if (step == 2)
            RollOut();
        else if (step == 3)
            MoveAll();
        else if (step == 4)
            ShutDownSlowly();
        else if (step == 5)
            WhenHealthy(new LastingFaults(_world).HangDisk);
        else if (step == 6)
            WhenHealthy(new LastingFaults(_world).CrashLoop);
        else if (step == 7)
            WhenHealthy(ScaleToZeroAndBack);
        else if (step == 8)
            Partition();
        else if (Any() is { } replica)
            Fail(replica);
        if (step >= 8 && _members is { Learners: [var learner, ..] } && Random.Chance(0.5))
        {
            _removedByOperator.Add(learner);
            _world.Cluster.Leader?.Change(MembershipChange.Remove(learner));
        }
        _world.Run(Random.Next(Random.Chance(0.1) ? 40_000 : 4000));
        if (Random.Chance(0.5))
            Settle();
    }

    private void WhenHealthy(Action step)
    {
        Settle();
        UntilAllVotersRun();
        if (_world.Running.Count < _world.Voters)
            return;
        _world.UntilAllAreReady();
        step();
    }

    private void ScaleToZeroAndBack()
    {
        SimulatedNode[] volumes = [.. _world.Running.Select(static replica => replica.Node)];
        new FullShutdown(_world).Run();
        Array.ForEach(volumes, Start);
    }

    private void ScaleUp()
    {
        for (int more = 1 + Random.Next(Random.Chance(0.03) ? 17 : 3); more > 0; more--)
            Start(_volumes.FirstOrDefault());
    }

    private void ScaleDown()
    {
        for (int less = Random.Next(4); less > 0 && _world.Running.Count > _world.Voters; less--)
            Stop(Any()!, keepsVolume: Random.Chance(0.5));
    }

    private void RollOut()
    {
        foreach (SimulatedReplica old in _world.Running.Take(3).ToArray())
        {
            Start(null);
            Settle();
            if (!old.IsOver)
                Stop(old, keepsVolume: false);
        }
    }

    // If a healthy learner for each stopping voter stays reachable, orderly shutdowns never lose the quorum: no volume is kept here.
    private void ShutDownSlowly()
    {
        Settle();
        UntilAllVotersRun();
        SimulatedReplica[] voters = [.. _world.Running.Where(replica => _members!.IsVoter(replica.Node.Id)).OrderBy(_ => Random.NextUInt64())];
        if (voters.Length < _world.Voters)
            return;
        voters = voters[..(1 + Random.Next(voters.Length))];
        SimulatedReplica[] learners = [.. Enumerable.Range(0, voters.Length + Random.Next(2)).Select(_ => _world.Start(null, _world.FreeAddress()))];
        _world.AnchorNode = _world.Running.Except(voters).First().Node.Id;
        _world.UntilAllAreReady();
        if (Random.Chance(0.3))
            _world.Cluster.Leader!.TransferLeadership();
        int pauseMax = Random.Chance(0.5) ? 0 : 9000;
        foreach (SimulatedReplica learner in _world.Running.Where(replica => !_members!.IsVoter(replica.Node.Id) && pauseMax > 0))
            learner.Pause(Random.Next(pauseMax));

        SimulatedReplica[] leaving = [.. voters, .. learners[voters.Length..]];
        int spread = Random.Chance(0.5) ? 1 : 3000;
        foreach (SimulatedReplica replica in leaving)
            _world.After(Random.Next(spread), replica, () => Terminate(replica));
        while (leaving.Any(static replica => !replica.IsOver))
        {
            _world.Run(100);
            foreach (SimulatedReplica exited in leaving.Where(static replica => !replica.IsOver && !replica.Node.IsWorking))
                Destroy(exited);
        }

        Settle();
    }

    // As a kubelet does: SIGTERM, and SIGKILL after the grace period. The application stops its member when its requests have drained.
    private void Terminate(SimulatedReplica replica)
    {
        _world.Note($"{replica.Node.Id} gets SIGTERM");
        replica.Node.Driver!.Handle(new ApplicationDrainStartedInput(GraceMillis / 100));
        replica.IsDraining = true;
        _world.After(Random.Chance(0.5) ? 0 : Random.Next(2 * GraceMillis), replica, replica.BeginStop);
        _world.After(GraceMillis, replica, () => Destroy(replica));
    }

    private void Destroy(SimulatedReplica replica)
    {
        _world.Crash(replica);
        _destroyed.Add(replica.Node.Id);
    }

    // Replicas are evicted, and a fresh installation or a restored copy starts, perhaps at their addresses. The same seed makes the copy.
    private void AddSecondDeployment(int steps)
    {
        bool isCopy = Random.Chance(0.5);
        using PeersStory other = new(isCopy ? seed : ~seed);
        if (isCopy)
            other.Report(steps);
        foreach (SimulatedReplica replica in other._world.Running.ToArray())
            other.Down(replica, keepsVolume: true);
        while (!isCopy && other._world.Cluster.Nodes.Count < _world.Cluster.Nodes.Count)
            other._world.Cluster.AddNode().Kill();
        other._world.Run(6000);
        other._world.AnchorNode = NodeId.None;
        _world.Note(isCopy ? "a copy is restored" : "another installation starts");
        _world.ShareNetworkWith(other._world);

        foreach (SimulatedReplica evicted in _world.Running.Where(_ => Random.Chance(0.4)).ToArray())
            Down(evicted, keepsVolume: true);
        _world.Run(3000);
        for (int count = isCopy ? other._volumes.Count : other._world.Voters; count > 0; count--)
        {
            other.Start(other._volumes.FirstOrDefault());
            _world.Run(Random.Next(3000));
        }

        other.Settle();
        Settle();
        _world.Run(5000);
        other._world.Ticked = null;
    }

    private void MoveAll()
    {
        foreach (SimulatedReplica replica in _world.Running.ToArray())
            Down(replica, keepsVolume: true);
        while (_volumes.Count > 0)
        {
            Start(_volumes[Random.Next(_volumes.Count)]);
            _world.Run(Random.Next(500));
        }
    }

    private void Worsen()
    {
        _world.Discovery.FailureChance = Random.Chance(0.5) ? 0.2 : 0;

        // Behind published ports a replica cannot be found through the probes that it sends, so discovery must be complete.
        _world.Discovery.OmissionChance = Random.Chance(0.5) && !_world.IsTranslated ? Random.NextDouble() : 0;
        _world.Discovery.IsStale = Random.Chance(0.5) && !_world.IsTranslated;
        _world.Discovery.Islands = Random.Chance(0.5) && !_world.IsTranslated ? 2 : 1;
        _world.ProbeLossChance = Random.Chance(0.3) ? 0.05 : 0;
        _world.ProbeMillisMax = Random.Chance(0.5) ? 20 : 1500;
    }

    private void Partition()
    {
        _world.Cuts.Clear();
        (bool isOneWay, bool byIslands) = (Random.Chance(0.3), Random.Chance(0.3));
        NodeId[] all = [.. _world.Cluster.Nodes.Select(static node => node.Id)];
        NodeId[] side = [.. all.Where(node => byIslands ? node.Value % 2 == 0 : Random.Chance(0.4))];
        _world.Note($"cut off: {string.Join(' ', side)}");
        foreach ((NodeId from, NodeId to) in side.SelectMany(from => all.Except(side).Select(to => (from, to))))
        {
            _world.Cuts.Add((from, to));
            if (!isOneWay)
                _world.Cuts.Add((to, from));
        }
    }

    // Crashes a replica. An orchestrator starts a replacement after a random delay.
    private void Fail(SimulatedReplica replica)
    {
        Down(replica, keepsVolume: Random.Chance(0.5));
        SimulatedNode? volume = _volumes.Contains(replica.Node) ? replica.Node : null;
        _world.After(Random.Next(3000), null, () =>
        {
            if (volume is null || _volumes.Contains(volume))
                Start(volume);
        });
    }

    private void Stop(SimulatedReplica replica, bool keepsVolume)
    {
        replica.BeginStop();
        _world.RunUntil(() => !replica.Node.IsWorking, "a replica has stopped");
        Down(replica, keepsVolume);
    }

    private void Down(SimulatedReplica replica, bool keepsVolume)
    {
        NodeId node = replica.Node.Id;
        _world.Crash(replica);
        if (keepsVolume || !MayDestroy(node))
        {
            _volumes.Add(replica.Node);
            return;
        }

        _world.Note($"{node} is gone for good");
        _destroyed.Add(node);
    }

    // Any member may be promoted before its loss is noticed. The anchor can be replaced only once a cluster exists.
    private bool MayDestroy(NodeId node)
    {
        IEnumerable<Configuration> lists = _members is { } members ? [members] : _world.Foundings;
        bool leavesMajority = lists.All(list => 2 * (list.Members().Count(_destroyed.Contains) + 1) < list.Voters.Length);
        if (!leavesMajority || node != _world.AnchorNode)
            return leavesMajority;
        if (_world.Running.FirstOrDefault(static replica => replica.Status.Commit > LogIndex.Zero) is not { } next)
            return false;
        _world.AnchorNode = next.Node.Id;
        return true;
    }

    private void Start(SimulatedNode? volume)
    {
        _volumes.Remove(volume!);
        _world.Start(volume, _world.FreeAddress());
    }

    private SimulatedReplica? Any() => _world.Running.Count == 0 ? null : _world.Running[Random.Next(_world.Running.Count)];

    private void Ticked()
    {
        if (_world.Cluster.Leader is { Driver.Status: var status } && status.Commit >= status.ConfigurationIndex)
        {
            _members = status.Configuration;
            _everMembers.UnionWith(_members.Members());
        }
        if (_world.Running.FirstOrDefault(static replica => !replica.Node.IsWorking && !replica.IsStopping) is { } stopped)
            throw new SimulationException($"Member {stopped.Node.Id} stopped: {stopped.Node.Driver!.StopReason}");

        // Use the leader's configuration, because a removed member may not notice and soon rejoins. A paused member looks as if it had exited.
        foreach (SimulatedReplica replica in _world.Running)
        {
            if (replica is { IsDraining: true, IsStopping: false, WasPaused: false } && !_members!.IsMember(replica.Node.Id))
                throw new SimulationException($"Member {replica.Node.Id} was removed while it still served requests.");
        }

        if (Random.Chance(0.3) && Any() is { IsPaused: false } writer)
            _writes.Add(writer.Store.PutAsync($"{_writes.Count}", "written").AsTask());
    }

    private void Settle()
    {
        _world.Cuts.Clear();
        _world.Discovery.Heal();
        (_world.ProbeLossChance, _world.ProbeMillisMax) = (0, 20);
        _world.Run(3100);
        while (_volumes.Count > 0)
            Start(_volumes[0]);
        _world.RunUntil(
            () => _world.Cluster.Leader is { Driver.Status: var lead } && _world.Running.All(replica => replica.Status.Leader == lead.Self
                && replica.Status.Configuration.Equals(lead.Configuration)
                && lead.Configuration.AddressOf(replica.Node.Id) == replica.Address),
            "all are members at their addresses");
    }

    private void UntilAllVotersRun() => _world.RunUntil(
        () => _members is { IsJoint: false } members && members.Voters.Length == _world.Voters
            && _world.Running.Count(replica => members.IsVoter(replica.Node.Id)) == Math.Min(_world.Voters, _world.Running.Count),
        "as many of those that run vote as are wanted");

    private void Check()
    {
        _world.Ticked = null;
        string[] acknowledged =
            [.. _writes.Index().Where(static write => write.Item.IsCompletedSuccessfully).Select(static write => $"{write.Index}")];
        foreach (SimulatedReplica replica in _world.Running)
        {
            _world.UntilWritten(replica, "each replica writes");
            Task<RangeResult> read = replica.Store.RangeAsync(KeyRange.Between("0", ":"), new RangeOptions { Serializable = true }).AsTask();
            _world.RunUntil(() => read.IsCompleted, "each replica reads");
            IReadOnlyList<KeyValue> stored = read.Result.Items;
            if (acknowledged.Except(stored.Select(static pair => pair.KeyText)).Any() || stored.Any(static pair => pair.Version != 1))
                throw new SimulationException($"Member {replica.Node.Id} lacks an acknowledged write, or has one twice.");
        }

        RequireErasureToNameAllCopies();
    }

    private void RequireErasureToNameAllCopies()
    {
        Task<ErasureStatus> reading = _world.Running[0].Store.GetErasureStatusAsync();
        _world.RunUntil(() => reading.IsCompleted, "the status of erasures is read");
        NodeId[] unnamed = [.. _everMembers.Except(_removedByOperator).Except(reading.Result.Members.Select(static member => member.NodeId))
            .Except(reading.Result.FormerMembers.Select(static member => member.NodeId))];
        if (unnamed.Length > 0)
            throw new SimulationException($"Member {unnamed[0]} has left automatically, but an erasure would not name it.");
    }
}

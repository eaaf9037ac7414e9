using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>
/// Grows a cluster from a member that ran alone, was restored or was forced, with a random fault after each step. One of the
/// <see cref="GrowthFaults"/> follows, and the cluster must become whole again.
/// </summary>
internal sealed class GrowthStory
{
    private const int EventsBeforeFaultMax = 80;
    private const long OutageMicrosMax = 2_500_000;

    private readonly SplittableRandom _random;
    private readonly GrowingCluster _world;

    private GrowthStory(SplittableRandom random)
    {
        _random = random;
        PeersSettings? peers = random.Chance(0.4) ? new PeersSettings(GrowingCluster.Voters) { Moves = random.Chance(0.5) } : null;
        _world = new GrowingCluster(random.Fork("cluster"), (ClusterBeginning)random.Next(3), peers);
    }

    private SimulatedCluster Cluster => _world.Cluster;

    /// <summary>Returns the violation, or null.</summary>
    public static string? Run(ulong seed)
    {
        try
        {
            new GrowthStory(new SplittableRandom(seed).Fork("growth")).Run();
            return null;
        }
        catch (Exception failure) when (failure is SimulationException or RaftKvException)
        {
            return $"Growth from one member, seed {seed}: {failure.Message}";
        }
    }

    private void Run()
    {
        _world.Grow(Disturb);
        GrowthFaults faults = new(_world);
        switch (_random.Next(4))
        {
            case 0:
                faults.LoseDiskAndLink(restarts: _random.Chance(0.5));
                break;
            case 1:
                faults.LoseEndOfLog(keepsLearners: true);
                Cluster.Run(_random.Next(OutageMicrosMax));
                faults.ReturnConnected();
                break;
            case 2:
                faults.LoseEndOfLog(keepsLearners: _random.Chance(0.7));
                faults.ReturnCutOff(starts: 1 + _random.Next(4), restartsAtContact: _random.Chance(0.4));
                break;
            default:
                faults.DamagePromotion(Cluster.Nodes[_random.Next(GrowingCluster.Voters)]);
                Cluster.Heal();
                _world.RunUntil(() => Cluster.Nodes.All(static node => !node.Driver!.IsRepairing), "the damaged member is repaired");
                break;
        }
        Disturb(learner: null);
        _world.RunUntilWhole();
        _world.VerifyAgreement(Cluster.Nodes);
    }

    private void Disturb(SimulatedNode? learner)
    {
        if (_random.Chance(0.3))
            _world.Write(_world.First);
        if (learner is not null && _random.Chance(0.3))
            _world.RunUntil(() => learner.Core!.Status.Last.Index > LogIndex.Zero, $"member {learner.Id} has a snapshot or an entry");
        else
            RunEvents(_random.Next(EventsBeforeFaultMax));

        SimulatedNode victim = Cluster.Nodes[_random.Next(Cluster.Nodes.Count)];
        if (victim == learner && _random.Chance(0.5))
            victim.Wipe(waits: true);
        else if (_random.Chance(0.5))
            victim.Crash();
        else
            _world.Isolate(victim);
        Cluster.Run(_random.Next(OutageMicrosMax));
        Cluster.Heal();
    }

    private void RunEvents(int count)
    {
        for (int step = 0; step < count; step++)
            Cluster.Step();
    }
}

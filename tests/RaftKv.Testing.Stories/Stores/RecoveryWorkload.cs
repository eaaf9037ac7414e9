using RaftKv.Raft;
using RaftKv.Testing.Recovery;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>Copies members' disks during a run, and forces a new cluster from each afterwards. It also runs the stories of recovery.</summary>
internal sealed class RecoveryWorkload(KeyValueWorkload workload)
{
    private readonly List<SurvivorDisk> _survivors = [];

    private SimulatedCluster Cluster => workload.Cluster;

    // StoreRecovery opens the store with the production limit on sessions, and knows neither other groups nor the simulated log store.
    public Task KeepSurvivorAsync(SimulatedNode node, SplittableRandom random)
    {
        bool isSupported = !workload.StoreFeatures.HasFlag(StoreFeatures.FewSessions)
            && Cluster.Options is { ExtraGroupCount: 0, PlacesGroups: false } && !node.UsesCustomLogStore;
        if (isSupported && !node.IsRetired && !workload.HasDamagedState(node) && !workload.HasAnyMemberEverDiverged)
            _survivors.Add(new SurvivorDisk(Cluster, node, random));
        return Task.CompletedTask;
    }

    public IReadOnlyList<string> FindViolations(long lastRevision, Func<KeyValueStore, Task> checkRestoredAsync)
    {
        SplittableRandom recoveryRandom = Cluster.Random.Fork("forced clusters");
        _survivors.ForEach(survivor => ForcedClusterChecker.Verify(survivor, lastRevision, recoveryRandom, checkRestoredAsync));
        ulong seed = Cluster.Options.Seed;
        if (Cluster.Nodes[^1].IsWitness && (WitnessStory.Run(seed) ?? WitnessDataStory.Run(seed)) is { } witnessFailure)
            return [witnessFailure];
        return _survivors.Count > 0 && (GrowthStory.Run(seed) ?? MistakenRestoreStory.Run(seed)) is { } failure ? [failure] : [];
    }
}

using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Discovery;

/// <summary>A deployment whose pods have given zones and ordinals, with checks of where the votes are.</summary>
internal sealed class PlacedPods : IDisposable
{
    private readonly List<(string? Zone, int? Ordinal)> _placements = [];

    public PlacedPods(ulong seed) => World = new PeersWorld(seed, PlacementOf);

    public PeersWorld World { get; }

    public NodeId[] Voters => World.Cluster.Leader?.Driver!.Status.Configuration is { IsJoint: false } members ? members.Voters.ToArray() : [];

    public (string? Zone, int? Ordinal) PlacementOf(NodeId node) => _placements[(int)node.Value - 1];

    public void Dispose() => World.Dispose();

    /// <summary>Starts one empty pod for each letter, in the zone of that name.</summary>
    public SimulatedReplica[] Start(string zones) => [.. zones.Select(zone => Start($"{zone}", ordinal: null))];

    public SimulatedReplica Start(string? zone, int? ordinal)
    {
        _placements.Add((zone, ordinal));
        return World.Start(null, World.FreeAddress());
    }

    public void Stop(SimulatedReplica pod)
    {
        pod.BeginStop();
        World.RunUntil(() => !pod.Node.IsWorking, "a pod has stopped");
        World.Crash(pod);
    }

    /// <summary>Stops a pod gracefully, and starts it again or replaces it with an empty pod.</summary>
    public void Restart(SimulatedReplica pod, bool keepsVolume)
    {
        Stop(pod);
        World.Run(1000);
        (string? zone, int? ordinal) = PlacementOf(pod.Node.Id);
        _ = keepsVolume ? World.Start(pod.Node, pod.Address) : Start(zone, ordinal);
        World.UntilAllAreReady();
    }

    public void UntilSpread(int seconds) => World.RunUntil(() => AreSpread(Voters), "each zone has one vote", seconds);

    /// <summary>Cuts a zone off, and requires a write in another zone.</summary>
    public void SurviveLossOf(string zone)
    {
        ILookup<bool, SimulatedReplica> isLost = World.Running.ToLookup(pod => PlacementOf(pod.Node.Id).Zone == zone);
        foreach (SimulatedReplica lost in isLost[true])
            World.Cuts.UnionWith(isLost[false].SelectMany(other => new[] { (lost.Node.Id, other.Node.Id), (other.Node.Id, lost.Node.Id) }));
        World.Run(200);
        World.UntilWritten(isLost[false].First(), $"a write succeeds without zone {zone}");
    }

    private bool AreSpread(NodeId[] voters) => voters.DistinctBy(voter => PlacementOf(voter).Zone).Count() == PeersWorld.Voters;
}

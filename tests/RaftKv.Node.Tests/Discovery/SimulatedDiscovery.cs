using RaftKv.Raft;

namespace RaftKv.Node.Tests.Discovery;

/// <summary>
/// The worst discovery that is still supported: it fails, is empty or stale, omits addresses, or shows each replica only its own island. The only
/// guarantee is that a non-empty result includes the <see cref="PeersWorld.Anchor"/>, which may be down or partitioned.
/// </summary>
internal sealed class SimulatedDiscovery(PeersWorld world)
{
    private const int AgeTicksMax = 50;

    private readonly List<(NodeId Node, string Address)[]> _past = [];

    public double FailureChance { get; set; }

    public double OmissionChance { get; set; }

    public bool IsStale { get; set; }

    public int Islands { get; set; } = 1;

    public void Tick()
    {
        _past.Add([.. world.Running.Select(static replica => (replica.Node.Id, replica.Address))]);
        if (_past.Count > AgeTicksMax)
            _past.RemoveAt(0);
    }

    public void Heal() => (FailureChance, OmissionChance, IsStale, Islands) = (0, 0, false, 1);

    public void LookUp(SimulatedReplica asker) => world.After(world.Random.Next(200), asker, () =>
    {
        if (world.Random.Chance(FailureChance))
        {
            asker.Finder.OnLookupCompleted([], world.Random.Chance(0.5) ? "it failed" : "");
            return;
        }

        IEnumerable<string> shown = _past[^(1 + (IsStale ? world.Random.Next(_past.Count) : 0))]
            .Where(one => one.Node.Value % Islands == asker.Node.Id.Value % Islands && !world.Random.Chance(OmissionChance))
            .Select(static one => one.Address);
        asker.Finder.OnLookupCompleted([.. shown, world.Anchor], "");
    });
}

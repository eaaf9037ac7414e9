namespace RaftKv.Node.Tests.Discovery;

/// <summary>Shows the replicas that ran at the last tick, and always the <see cref="PeersWorld.Anchor"/>, which may be down.</summary>
internal sealed class SimulatedDiscovery(PeersWorld world)
{
    private string[] _addresses = [];

    public void Tick() => _addresses = [.. world.Running.Select(static replica => replica.Address)];

    public void LookUp(SimulatedReplica asker) =>
        world.After(world.Random.Next(200), asker, () => asker.Finder.OnLookupCompleted([.. _addresses, world.Anchor], ""));
}

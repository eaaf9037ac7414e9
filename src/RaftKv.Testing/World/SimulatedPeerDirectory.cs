using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>Assigns the addresses of replicas with <c>Peers</c>, and responds to their lookups.</summary>
/// <remarks>
/// At its worst, a lookup fails, is empty or stale, omits addresses, or shows each replica only its own island. A result that is not empty always has
/// the address of the oldest replica, which may be down. Replicas that discovery never shows to each other would bootstrap two clusters.
/// </remarks>
internal sealed class SimulatedPeerDirectory(SimulatedCluster cluster, PeersSettings settings)
{
    private const long LookupMicrosMax = 100_000;
    private const long StaleMicrosMax = 5_000_000;

    private readonly SplittableRandom _random = cluster.Random.Fork("discovery");
    private readonly List<Registration> _registrations = [];
    private DiscoveryFaults _faults;

    /// <summary>The faults from now on. Behind published ports, the sender of a probe cannot be found, so lookups there only fail.</summary>
    public DiscoveryFaults Faults
    {
        get => _faults;
        set => _faults = settings.IsTranslated ? new DiscoveryFaults(value.FailureChance, 0, false, false) : value;
    }

    /// <summary>Whether lookups also return the leader of another cluster.</summary>
    public bool ShowsStranger { get; set; }

    private string AnchorAddress => AddressOf(cluster.Nodes.First(static node => !node.IsRetired).Id) ?? "";

    /// <summary>Returns the address of a node's current or last process, or null if it has never started.</summary>
    public string? AddressOf(NodeId node) => _registrations.FindLast(entry => entry.Node == node)?.Address;

    /// <summary>Returns the running replica at an address, or null.</summary>
    public SimulatedPeersTransport? Find(string address) =>
        _registrations.FindLast(entry => entry.Address == address) is { EndMicros: long.MaxValue } running
            ? cluster.Node(running.Node).PeersTransport
            : null;

    /// <summary>Gives a starting process its address. The range is small, so that replicas reuse each other's addresses.</summary>
    public string Register(NodeId node)
    {
        string? address = AddressOf(node);
        if (address is null || !IsFree(address) || (settings.Moves && _random.Chance(0.5)))
        {
            string[] freeAddresses =
                [.. Enumerable.Range(1, cluster.Nodes.Count + 3).Select(static host => $"10.0.0.{host}:7001").Where(IsFree)];
            address = freeAddresses[_random.Next(freeAddresses.Length)];
        }
        _registrations.Add(new Registration(node, address, cluster.NowMicros));
        return address;

        bool IsFree(string candidate) => _registrations.FindLast(entry => entry.Address == candidate) is not { } last || last.Node == node
            || (last.EndMicros != long.MaxValue && candidate != AnchorAddress && (settings.Moves || cluster.Node(last.Node).IsRetired));
    }

    public void Unregister(NodeId node)
    {
        if (_registrations.FindLast(entry => entry.Node == node) is { EndMicros: long.MaxValue } running)
            running.EndMicros = cluster.NowMicros;
    }

    public void LookUp(NodeId asker, Action<IReadOnlyList<string>, string> onCompleted) =>
        cluster.Events.ScheduleAfter(1 + _random.Next(LookupMicrosMax), () =>
        {
            if (_random.Chance(Faults.FailureChance))
            {
                onCompleted([], _random.Chance(0.5) ? "it failed" : "");
                return;
            }
            long atMicros = cluster.NowMicros - (Faults.IsStale ? _random.Next(StaleMicrosMax) : 0);
            IEnumerable<string> shownAddresses =
                from entry in _registrations
                where entry.StartMicros <= atMicros && atMicros < entry.EndMicros
                where (!Faults.HasIslands || entry.Node.Value % 2 == asker.Value % 2) && !_random.Chance(Faults.OmissionChance)
                select entry.Address;
            if (ShowsStranger)
                shownAddresses = shownAddresses.Append(SimulatedPeersTransport.StrangerAddress);
            onCompleted([.. shownAddresses.Append(AnchorAddress).Where(static address => address.Length > 0).Distinct()], "");
        });

    /// <summary>What is wrong with lookups. By default, nothing is.</summary>
    internal readonly record struct DiscoveryFaults(double FailureChance, double OmissionChance, bool IsStale, bool HasIslands);

    private sealed record Registration(NodeId Node, string Address, long StartMicros)
    {
        public long EndMicros { get; set; } = long.MaxValue;
    }
}

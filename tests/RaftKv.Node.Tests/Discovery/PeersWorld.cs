using RaftKv.Machine;
using RaftKv.Node.Discovery;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Discovery;

/// <summary>
/// A cluster with discovery for tests that script each step, also with two deployments on one network. As over TCP, a message is delivered only if
/// sender and receiver both know each other's true address.
/// </summary>
internal sealed class PeersWorld : IDisposable
{
    public const int Voters = 3;

    private const int MachineFormatMax = 4;
    private const int ProbeMillisMax = 20;
    private const int StepMillis = 20;
    private const int TickMillis = 100;

    private static readonly MvccOptions Files = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 2048, ReserveBytes = 0 };

    private readonly PriorityQueue<(SimulatedReplica? Of, Action Act), (long Millis, long Number)> _events = new();
    private readonly List<SimulatedReplica> _running = [];
    private readonly Dictionary<NodeId, string> _addresses = [];
    private readonly Dictionary<NodeId, KeyValueStateMachine> _machines = [];
    private readonly Queue<string> _notes = new();
    private long _planned;
    private long _millis;

    /// <param name="seed">Decides everything that is random.</param>
    /// <param name="placement">The zone and the ordinal of each member.</param>
    public PeersWorld(ulong seed, Func<NodeId, (string? Zone, int? Ordinal)>? placement = null)
    {
        Random = new SplittableRandom(seed);
        Discovery = new SimulatedDiscovery(this);
        bool hasOrdinals = Random.Chance(0.5);
        placement ??= node => hasOrdinals ? (null, (int)node.Value) : ("zone", null);
        Cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = seed,
            Members = 0,
            Voters = Voters,
            Formats = LibraryFormatVersions.CombineWithMachineFormats(1, MachineFormatMax),
            OpenMachine = OpenMachine,
            LogBytesKeptMax = Random.Chance(0.5) ? 0 : 1 << 20,
            PodOrdinalOf = node => placement(node).Ordinal,
            ZoneOf = node => placement(node).Zone,
        });
    }

    public SplittableRandom Random { get; }

    /// <summary>The number of entries in the replicas' Peers. Discovery does not follow it, because safety must not depend on it.</summary>
    public int ListedPeers { get; init; }

    /// <summary>Another deployment on the same network, with the same secret and cluster name and its own discovery.</summary>
    public PeersWorld? Neighbor { get; private set; }

    public SimulatedCluster Cluster { get; }

    public SimulatedDiscovery Discovery { get; }

    public IReadOnlyList<SimulatedReplica> Running => _running;

    /// <summary>The member whose address discovery never leaves out.</summary>
    public NodeId AnchorNode { get; set; }

    public string Anchor => _addresses[AnchorNode];

    /// <summary>Links that are cut, each in one direction.</summary>
    public HashSet<(NodeId From, NodeId To)> Cuts { get; } = [];

    /// <summary>Whether a probe from the first replica to the second is lost on its way there.</summary>
    public Func<SimulatedReplica, SimulatedReplica, bool>? LosesProbe { get; set; }

    /// <summary>The bootstrap proposal that has completed, or null.</summary>
    public Configuration? Founded { get; private set; }

    /// <summary>All bootstrap proposals that any node was ever bound to.</summary>
    public HashSet<Configuration> Foundings { get; } = [];

    /// <summary>Called with each tick.</summary>
    public Action? Ticked { get; set; }

    /// <summary>From now on both advance together, and no replica of one may join or connect to the other.</summary>
    public void ShareNetworkWith(PeersWorld other) => (Neighbor, other.Neighbor, other._millis) = (other, this, _millis);

    public void Dispose()
    {
        foreach (SimulatedReplica replica in _running.ToArray())
            Crash(replica);
        foreach (KeyValueStateMachine machine in _machines.Values)
            machine.Dispose();
    }

    public SimulatedReplica Start(SimulatedNode? node, string address)
    {
        node ??= Cluster.AddNode();
        node.Start();
        _addresses[node.Id] = address;
        if (AnchorNode == NodeId.None)
            AnchorNode = node.Id;
        SimulatedReplica replica = new(this, node, address) { StartedAt = _millis };
        _running.Add(replica);
        Note($"{node.Id} starts at {address}");
        Link();
        return replica;
    }

    public void Crash(SimulatedReplica replica)
    {
        Note($"{replica.Node.Id} is down");
        replica.IsOver = true;
        _running.Remove(replica);
        replica.Node.Crash();
        _ = replica.Store.DisposeAsync().AsTask();
        Link();
    }

    /// <summary>Returns an unused address. The range is small, so that members reuse each other's addresses.</summary>
    public string FreeAddress()
    {
        string[] free = [.. Enumerable.Range(1, Everybody.Count() + 4).Select(static host => $"10.0.0.{host}:7001")
            .Where(address => Everybody.All(replica => replica.Address != address))
            .Where(address => _addresses.GetValueOrDefault(AnchorNode) != address && Neighbor?.MayShow(address) != true)];
        return free[Random.Next(free.Length)];
    }

    public void Run(int millis)
    {
        for (long end = _millis + millis; _millis < end;)
        {
            Step();
            Neighbor?.Step();
        }
    }

    public void RunUntil(Func<bool> condition, string what, int seconds = 120)
    {
        for (long end = _millis + (seconds * 1000); !condition(); Run(TickMillis))
        {
            if (_millis > end)
                throw new SimulationException($"No progress until {what}:\n{string.Join('\n', _running.Select(Describe).Concat(_notes))}");
        }
    }

    public void UntilAllAreReady() => RunUntil(() => _running.All(static replica => replica.Node.Driver!.NotReadyReason is null), "all are ready");

    /// <summary>Repeats a write at a replica until it succeeds.</summary>
    public void UntilWritten(SimulatedReplica replica, string what)
    {
        Task<PutResult>? write = null;
        RunUntil(() => (write is { IsFaulted: false } ? write : write = replica.Store.PutAsync("last", "").AsTask()).IsCompletedSuccessfully, what);
    }

    /// <summary>Schedules an action, which is skipped if the given replica has exited by then.</summary>
    public void After(int millis, SimulatedReplica? of, Action act) => _events.Enqueue((of, act), (_millis + 1 + millis, _planned++));

    public void Probe(SimulatedReplica asker, string address, PeerDiscoveryReport query) => After(Random.Next(ProbeMillisMax), null, () =>
    {
        SimulatedReplica? requested = address == asker.Address && !asker.IsOver
            ? asker
            : Everybody.FirstOrDefault(replica => replica.Address == address && (replica == asker || replica.Node != asker.Node));
        if (requested is not null && query.JoinRequestTarget == requested.Node.Id && !asker.IsOver && !_running.Contains(requested)
            && !query.HasCluster)
            throw new SimulationException($"Member {asker.Node.Id} asks to join the other deployment, at {address}.");
        PeerDiscoveryReport? response = requested is not null && Passes(asker, requested) && LosesProbe?.Invoke(asker, requested) != true
            ? OverTheWire(requested.Finder.RespondToProbe(OverTheWire(query, asker.Address), requested.Address), requested.Address)
            : null;
        if (response is not null && Passes(requested!, asker))
            After(Random.Next(ProbeMillisMax), asker, () => asker.Finder.OnProbeResponse(address, response, asker.Address));
        else
            After(Random.Chance(0.5) ? 0 : 5000, asker, () => asker.Finder.OnProbeFailed(address, "silent"));
    });

    public void Bootstrapped(SimulatedReplica replica, Configuration bootstrap)
    {
        if (!(Founded ??= bootstrap).Equals(bootstrap))
            throw new SimulationException($"Two clusters were founded: {Founded}, and by member {replica.Node.Id} {bootstrap}.");
    }

    public void Note(string line)
    {
        _notes.Enqueue($"{_millis,7} {line}");
        if (_notes.Count > 60)
            _notes.Dequeue();
    }

    private static string Describe(SimulatedReplica replica) =>
        $"{replica.Node.Id} at {replica.Address}, leader {replica.Status.Leader}, {replica.Status.Configuration}: {replica.Finder.WaitReason}";

    private static PeerDiscoveryReport OverTheWire(PeerDiscoveryReport report, string address) =>
        PeerDiscoveryReportCodec.Decode(
            PeerDiscoveryReportCodec.Encode(report.AdvertisedAddress.Length > 0 ? report : report with { AdvertisedAddress = address }))!;

    private bool Passes(SimulatedReplica from, SimulatedReplica to) => !Cuts.Contains((from.Node.Id, to.Node.Id));

    private IEnumerable<SimulatedReplica> Everybody => _running.Concat(Neighbor?._running ?? []);

    private bool MayShow(string address) => _addresses.GetValueOrDefault(AnchorNode) == address;

    private KeyValueStateMachine OpenMachine(NodeId node, IStorageDirectory directory)
    {
        _machines.GetValueOrDefault(node)?.Dispose();
        return _machines[node] = new KeyValueStateMachine(directory, Files, wakesWatchesInline: true);
    }

    // A replica that starts with a copied directory must not even dial the other deployment, which may run a release that would let it in.
    private void RequireSeparate()
    {
        foreach ((SimulatedReplica from, SimulatedReplica to) in _running.SelectMany(from => (Neighbor?._running ?? []).Select(to => (from, to))))
        {
            if (!Reaches(from, to))
                continue;
            if (to.Peers.GetValueOrDefault(from.Node.Id) == from.Address || to.StartedAt < from.StartedAt)
                throw new SimulationException($"Member {from.Node.Id} at {from.Address} connects to {to.Address}, of the other deployment.");
            if (!to.Peers.ContainsKey(from.Node.Id))
                to.Finder.OnUnknownPeerConnected(from.Node.Id, from.Peers.GetValueOrDefault(from.Node.Id, from.Address));
        }
    }

    private void Step()
    {
        Cluster.Run(StepMillis * 1000L);
        _millis += StepMillis;
        if (_millis % TickMillis == 0)
        {
            Discovery.Tick();
            foreach (SimulatedReplica replica in _running)
                replica.Tick();
            Ticked?.Invoke();
            RequireSeparate();
            Knock();
            Link();
        }

        while (_events.TryPeek(out (SimulatedReplica? Of, Action Act) next, out (long Millis, long) at) && at.Millis <= _millis)
        {
            _events.Dequeue();
            if (next.Of is not { IsOver: true })
                next.Act();
        }
    }

    private bool Reaches(SimulatedReplica from, SimulatedReplica to) =>
        from != to && from.Peers.GetValueOrDefault(to.Node.Id) == to.Address && !Cuts.Contains((from.Node.Id, to.Node.Id));

    private void Knock()
    {
        foreach (SimulatedReplica from in _running)
        {
            foreach (SimulatedReplica to in _running.Where(to => Reaches(from, to) && !to.Peers.ContainsKey(from.Node.Id)))
            {
                // The real transport rejects an unknown node with an empty log.
                if (from.Status.Last.Index > LogIndex.Zero)
                    to.Finder.OnUnknownPeerConnected(from.Node.Id, from.Peers.GetValueOrDefault(from.Node.Id, from.Address));
            }
        }
    }

    private void Link()
    {
        Cluster.Network.Heal();
        foreach (SimulatedReplica from in _running)
        {
            from.Connected.Clear();
            foreach (SimulatedReplica to in _running)
            {
                if (Reaches(from, to) && to.Peers.GetValueOrDefault(from.Node.Id) == from.Address)
                    from.Connected.Add(to.Node.Id);
                else
                    Cluster.Network.Cut(from.Node.Id, to.Node.Id);
            }
        }
    }
}

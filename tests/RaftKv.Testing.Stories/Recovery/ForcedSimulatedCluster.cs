using RaftKv.Backups;
using RaftKv.Node;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Disk;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>A simulated cluster that an operator forces from a survivor's disk. The old cluster's other members are gone.</summary>
internal sealed class ForcedSimulatedCluster : IDisposable
{
    private const string ClusterId = "forced";

    private readonly SplittableRandom _random;
    private readonly SortedDictionary<NodeId, KeyValueStateMachine> _machines = [];
    private readonly bool _keepsRevision;
    private KeyValueStore? _store;

    /// <param name="survivor">The survivor's disk.</param>
    /// <param name="random">Decides the interruptions and the timing.</param>
    /// <param name="grows">
    /// Whether the cluster is for <see cref="ForcedClusterGrowth"/>. It then has small messages, and usually keeps its revision and its log, as with
    /// a custom state machine.
    /// </param>
    public ForcedSimulatedCluster(SurvivorDisk survivor, SplittableRandom random, bool grows = false)
    {
        _random = random;
        _keepsRevision = grows && random.Chance(0.8);
        SimulatedClusterOptions old = survivor.Cluster.Options;
        Cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = random.NextUInt64(),
            Members = survivor.Cluster.Nodes.Count,
            Peers = grows && old.Peers is not null ? old.Peers with { Voters = ForcedClusterGrowth.Voters } : old.Peers,
            Voters = grows && old.Voters > 0 ? ForcedClusterGrowth.Voters : old.Voters,
            MessageBytesMax = grows ? 64 << random.Next(8) : null,
            Formats = Formats,
            ForcedClusterId = ClusterId,
            OpenMachine = OpenMachine,
        });
        Survivor = Cluster.Node(survivor.Member);
        foreach (SimulatedNode node in Cluster.Nodes.Where(node => node != Survivor))
        {
            if (grows && old.Peers is null)
                node.Wipe(waits: true);
            else
                node.Retire();
        }
        Survivor.RestoreDisk(survivor.Files);
        Cluster.TraceLine = survivor.Cluster.TraceLine is { } trace ? line => trace($"{ClusterId}: {line.TrimStart()}") : null;
    }

    public static LogFormatRange Formats { get; } =
        SimulatedBuildCatalog.SupportedFormatsOf(SimulatedBuildCatalog.LastBuild, 1, SimulatedBuildCatalog.KeyValueFormatMax);

    public SimulatedCluster Cluster { get; }

    public SimulatedNode Survivor { get; }

    /// <summary>The store of the survivor's current process.</summary>
    public KeyValueStore Store => _store ??= KeyValueStore.Over(
        Survivor.Requests!, _machines[Survivor.Id],
        new KeyValueStoreOptions { TimeProvider = Survivor.Requests!.Time, LeaseTimeProvider = Survivor.Requests.Time });

    private SimulatedDisk Disk => Survivor.Disk;

    private bool IsMovePending => IdentityFile.ReadPending(Disk.Root) is not null;

    private bool HasMoved => IdentityFile.Read(Disk.Root)!.ClusterId == ClusterId && !IsMovePending;

    /// <summary>Forces the cluster, and starts the survivor. Up to two calls are interrupted, and the start may have to complete the last.</summary>
    public void ForceAndStart()
    {
        for (int interruptionsLeft = _random.Next(3); interruptionsLeft > 0 && !HasMoved; interruptionsLeft--)
            ForceWithInterruption();
        if (!HasMoved && (!IsMovePending || _random.Chance(0.5)))
        {
            Force(Disk);
            Disk.Crash();
        }
        Start();
        Cluster.InvariantChecker.OnForced(Survivor);
    }

    public void CutPowerAndRestart()
    {
        Survivor.Crash();
        CloseStore();
        Start();
    }

    /// <summary>Waits until the survivor leads, and has cleared the old cluster's alarms.</summary>
    public void WaitUntilSurvivorServes() => Cluster.RunUntil(() => Survivor.Driver!.Role == Role.Leader && Store.Alarms.Current.Count == 0
        && Survivor.Driver.ActiveFormat == Formats.Max && Survivor.Driver.Status is var status && status.Applied == status.Last.Index);

    /// <summary>Starts a member with an empty disk, and waits until it has the survivor's last command.</summary>
    public SimulatedNode AddMember()
    {
        SimulatedNode node = Cluster.AddNode();
        if (Cluster.Options.Peers is null)
            Survivor.Change(MembershipChange.Add(node.Id, SimulatedCluster.AddressOf(node.Id)));
        Cluster.RunUntil(() => node.Driver!.Status.Configuration.IsMember(node.Id) && node.Machine!.Applied == Survivor.Machine!.Applied);
        return node;
    }

    public ComparableStoreContents ReadContents(SimulatedNode node)
    {
        using MvccReadTransaction view = _machines[node.Id].Store.BeginRead();
        return ComparableStoreContents.Read(view, node.Machine!.Applied.Index.Value);
    }

    public void RunUntilComplete(Task task)
    {
        Cluster.RunUntil(() => task.IsCompleted);
        task.GetAwaiter().GetResult();
    }

    public T RunUntilComplete<T>(Task<T> task)
    {
        RunUntilComplete((Task)task);
        return task.GetAwaiter().GetResult();
    }

    public void Dispose()
    {
        foreach (SimulatedNode node in Cluster.Nodes)
            node.Crash();
        CloseStore();
        foreach (KeyValueStateMachine machine in _machines.Values)
            machine.Dispose();
    }

    // The options state that the survivor is a store, which its files do not show if it has received no command yet.
    private void Force(SimulatedDisk disk)
    {
        KeyValueStoreOptions options = new() { Storage = disk.Root };
        if (_keepsRevision)
            ClusterRecovery.ForceNewCluster(ForcedClusterStore.CreateNodeOptions(options, raise: RevisionRaise.Never), ClusterId, null);
        else
            StoreRecovery.ForceNewCluster(options, ClusterId);
    }

    private void Start()
    {
        Survivor.Start();
        if (!Survivor.IsWorking)
            throw new SimulationException($"The forced member {Survivor.Id} does not start: {Survivor.StartFailure?.Message}");
    }

    // The power fails at one of the call's disk operations, or that operation fails and the process exits.
    private void ForceWithInterruption()
    {
        (long number, DiskFault fault) = (Disk.Operations + DrawOperationOfCall(), _random.Chance(0.7) ? DiskFault.Crash : DiskFault.Fail);
        Disk.Faults = operation => operation.Number == number ? fault : DiskFault.None;
        try
        {
            Force(Disk);
        }
        catch (RaftKvException error) when (Disk.Operations >= number)
        {
            Cluster.TraceEvent(Survivor.Id, $"is interrupted ({error.Message}) at operation", number);
        }
        Disk.Faults = null;
        if (Disk.IsOff)
            Disk.Crash();
        else
            Disk.Kill();
    }

    // Rehearses the call on a copy. The kind of operation is drawn first, because the writes of pages far outnumber the other steps.
    private long DrawOperationOfCall()
    {
        SimulatedDisk copy = new(_random.Fork("rehearsal"));
        foreach (string path in Disk.Files())
            copy.WriteFile(path, Disk.ReadFile(path));
        List<DiskOperation> operations = [];
        copy.Faults = operation =>
        {
            operations.Add(operation);
            return DiskFault.None;
        };
        Force(copy);
        DiskOperation[][] kinds =
        [
            .. from operation in operations
               where operation.Number > 0
               group operation by (operation.Kind, operation.Path) into kind
               select kind.ToArray(),
        ];
        DiskOperation[] candidates = kinds[_random.Next(kinds.Length)];
        return candidates[_random.Next(candidates.Length)].Number;
    }

    private KeyValueStateMachine OpenMachine(NodeId member, IStorageDirectory directory)
    {
        _machines.GetValueOrDefault(member)?.Dispose();
        return _machines[member] = new KeyValueStateMachine(directory, ExpectedStateLedger.StoreOptions, wakesWatchesInline: true);
    }

    private void CloseStore()
    {
        if (_store is not null)
            _ = _store.DisposeAsync().AsTask();
        _store = null;
    }
}

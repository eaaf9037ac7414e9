using Microsoft.Extensions.Logging;
using RaftKv.Node;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>How a cluster came to have one member.</summary>
internal enum ClusterBeginning
{
    Alone,
    Restored,
    Forced,
}

/// <summary>A simulated cluster that begins with one member, with the steps and the checks that <see cref="GrowthStory"/> combines.</summary>
internal sealed class GrowingCluster
{
    public const int Voters = 3;

    private const string ClusterId = "grown";

    private readonly SplittableRandom _random;
    private readonly List<byte[]> _acknowledged = [];

    /// <param name="random">Decides the timing and the size of messages.</param>
    /// <param name="beginning">Where the first member's directory comes from.</param>
    /// <param name="peers">The deployment, or null if an operator adds the members.</param>
    /// <param name="log">Receives the members' log messages.</param>
    public GrowingCluster(SplittableRandom random, ClusterBeginning beginning, PeersSettings? peers, ILoggerFactory? log = null)
    {
        _random = random;
        Cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = random.NextUInt64(),
            Members = 1,
            Peers = peers,
            Voters = peers?.Voters ?? 0,
            MessageBytesMax = 1 << random.Next(12),
            Formats = ForcedSimulatedCluster.Formats,
            ForcedClusterId = ClusterId,
            OpenMachine = static (_, _) => new HashChainStateMachine(static (_, _) => { }),
            LoggerFactory = log,
        });
        if (beginning == ClusterBeginning.Forced)
            ForceFrom(RunFormerCluster(random, members: random.Chance(0.5) ? 1 : Voters, commands: 3));
        else
            Seed(Cluster, First, beginning == ClusterBeginning.Restored ? RunFormerCluster(random, members: 1, commands: 3) : null);
        First.Start();
        Cluster.InvariantChecker.OnForced(First);
        RunUntil(() => CommittedMembers(First) is { Identity: not 0, Addresses.Length: 1 }, "the first member has an identity");
    }

    public SimulatedCluster Cluster { get; }

    public SimulatedNode First => Cluster.Nodes[0];

    /// <summary>Returns member 1 of another cluster, after it has applied and checkpointed some commands.</summary>
    public static SimulatedNode RunFormerCluster(SplittableRandom random, int members, int commands)
    {
        SimulatedCluster former = new(new SimulatedClusterOptions
        {
            Seed = random.NextUInt64(),
            Members = members,
            Formats = ForcedSimulatedCluster.Formats,
            OpenMachine = static (_, _) => new HashChainStateMachine(static (_, _) => { }),
        });
        SimulatedNode node = former.Nodes[0];
        former.RunUntil(() => CommittedMembers(node) is { Identity: not 0 });
        for (int command = 0; command < commands; command++)
        {
            SimulatedProposal write = node.Propose([1]);
            former.RunUntil(() => write.IsOver);
        }
        node.Machine!.Checkpoint();
        return node;
    }

    /// <summary>Stops a running member, and prepares its directory from another member's checkpoint, or from nothing.</summary>
    public static void Seed(SimulatedCluster cluster, SimulatedNode node, SimulatedNode? source)
    {
        PrepareSeeding(cluster, node, source)();
        node.Disk.Crash();
    }

    /// <summary>As <see cref="Seed"/>, but only empties the directory, and returns the call that prepares it.</summary>
    /// <remarks>The new cluster has the given number of members, or as many as the simulated one.</remarks>
    public static Action PrepareSeeding(SimulatedCluster cluster, SimulatedNode node, SimulatedNode? source, int? members = null)
    {
        RaftNodeOptions running = node.ProcessOptions!;
        DeleteDirectory(node);
        SimulatedClusterOptions withoutPeers = new()
        {
            Seed = cluster.Options.Seed,
            Members = members ?? cluster.Options.Members,
            OpenMachine = cluster.Options.OpenMachine,
            ForcedClusterId = cluster.Options.ForcedClusterId,
        };
        RaftNodeOptions CreateOptions() =>
            withoutPeers.CreateNodeOptions(node, isInitialMember: true, running.TimeProvider, running.TestHooks, running.OpenTransport);
        return () => ClusterRecovery.Found(CreateOptions(), _ =>
        {
            foreach (string path in source?.Disk.Files() ?? [])
            {
                if (path.StartsWith(DataDirectoryNames.StoreFolder + "/", StringComparison.Ordinal))
                    node.Disk.WriteFile(path, source!.Disk.ReadFile(path));
            }
            return source?.Machine!.Durable ?? LogPosition.Zero;
        });
    }

    /// <summary>Returns a running member's list, if the member knows that it is committed.</summary>
    public static Configuration? CommittedMembers(SimulatedNode node) =>
        node.Driver?.Status is { } status && status.Commit >= status.ConfigurationIndex ? status.Configuration : null;

    /// <summary>Adds two members, and waits until all three vote.</summary>
    /// <param name="afterStep">Called after each step, with the new member if that is a learner which no quorum can come to need.</param>
    public void Grow(Action<SimulatedNode?>? afterStep = null)
    {
        SimulatedNode[] joiners = [Cluster.AddNode(), Cluster.AddNode()];
        bool isManual = Cluster.Options.Peers is null;
        foreach (SimulatedNode joiner in joiners)
        {
            if (isManual)
                Change(MembershipChange.AddLearner(joiner.Id, SimulatedCluster.AddressOf(joiner.Id)));
            RunUntil(() => CommittedMembers(First)?.IsMember(joiner.Id) == true, $"member {joiner.Id} is added");
            afterStep?.Invoke(isManual ? joiner : null);
            RunUntil(() => CommittedMembers(joiner)?.IncarnationOf(joiner.Id) == joiner.DiskIncarnation, $"member {joiner.Id} is recorded");
        }
        foreach (SimulatedNode joiner in joiners)
        {
            if (isManual)
                Change(MembershipChange.Promote(joiner.Id));
            afterStep?.Invoke(null);
        }
        RunUntilWhole();
    }

    /// <summary>Repeats a change until a leader has committed it.</summary>
    public void Change(MembershipChange change)
    {
        SimulatedMembership? request = null;
        RunUntil(() => (request is { Failure: null } ? request : request = Cluster.Leader?.Change(change))?.Succeeded == true, $"{change} is done");
    }

    /// <summary>Repeats a write at a member until it is acknowledged.</summary>
    public void Write(SimulatedNode node)
    {
        byte[] payload = BitConverter.GetBytes(_random.NextUInt64());
        SimulatedProposal? write = null;
        RunUntil(() => (write is { Failure: null } ? write : write = node.Propose(payload)).Result is not null, $"member {node.Id} accepts a write");
        _acknowledged.Add(payload);
    }

    public void Isolate(SimulatedNode node) => Cluster.Network.Isolate(node.Id, Cluster.Nodes.Select(static other => other.Id));

    /// <summary>Waits until three members vote with their current disks.</summary>
    public void RunUntilWhole() => RunUntil(
        () => Cluster.Nodes.All(node => node.Driver is { NotReadyReason: null }
            && CommittedMembers(node) is { Voters.Length: Voters, IsJoint: false } members
            && Cluster.Nodes.All(other => members.IncarnationOf(other.Id) == other.DiskIncarnation)),
        "three members vote");

    /// <summary>Checks that the given members accept a write, and then have one state with all acknowledged writes.</summary>
    public void VerifyAgreement(params IReadOnlyList<SimulatedNode> nodes)
    {
        Write(nodes[0]);
        RunUntil(() => nodes.All(node => node.Machine!.Applied == nodes[0].Machine!.Applied), "the members have applied the log");
        if (nodes.DistinctBy(static node => ((HashChainStateMachine)node.Machine!).Hash).Count() > 1)
            throw new SimulationException("Growth: the members' states differ.");
        if (!_acknowledged.TrueForAll(write => Cluster.History.Any(write.SequenceEqual)))
            throw new SimulationException("Growth: an acknowledged write is lost.");
    }

    public void RunUntil(Func<bool> condition, string goal)
    {
        try
        {
            Cluster.RunUntil(condition);
        }
        catch (SimulationException failure)
        {
            IEnumerable<string> states = Cluster.Nodes.Where(static node => node.IsUp)
                .Select(static node => $"Member {node.Id}: {node.Driver!.NotReadyReason} {node.Driver.Status.Configuration}");
            throw new SimulationException($"Growth, waiting until {goal}: {failure.Message} {string.Join("; ", states)}", failure);
        }
    }

    // A wipe would make the simulated operator set JoinsExisting.
    private static void DeleteDirectory(SimulatedNode node)
    {
        node.DeleteFiles(DataDirectoryNames.LogFolder);
        node.DeleteFiles(DataDirectoryNames.StoreFolder);
        DataDirectory.DeleteAllFiles(node.Disk.Root);
    }

    private void ForceFrom(SimulatedNode survivor)
    {
        survivor.Crash();
        DeleteDirectory(First);
        foreach (string path in survivor.Disk.Files())
            First.Disk.WriteFile(path, survivor.Disk.ReadFile(path));
        ClusterRecovery.ForceNewCluster(First.Disk.Root, ClusterId);
        First.Disk.Crash();
    }
}

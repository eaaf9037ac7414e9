using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>
/// A simulated cluster whose members change between the roles of witness and full member, with the steps that <see cref="WitnessStory"/> combines.
/// After every event, each member that leads, is ready or answers a read must have the state that the group's history prescribes.
/// </summary>
internal sealed class WitnessCluster
{
    private readonly List<(LogIndex Index, uint Hash)> _history = [(LogIndex.Zero, 0)];
    private readonly List<byte[]> _acknowledged = [];
    private readonly SplittableRandom _random;

    /// <param name="random">Decides the timing and the size of messages.</param>
    /// <param name="fullMembers">The number of initial members.</param>
    /// <param name="hasShortLogs">Whether members release their logs early, so that a returning member needs a snapshot.</param>
    public WitnessCluster(SplittableRandom random, int fullMembers, bool hasShortLogs)
    {
        _random = random;
        Cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = random.NextUInt64(),
            Members = fullMembers,
            MessageBytesMax = 1 << random.Next(14),
            Formats = ForcedSimulatedCluster.Formats,
            ReleaseEntriesMin = hasShortLogs ? 1 : int.MaxValue,
            LogBytesKeptMax = hasShortLogs ? 1024 << random.Next(6) : int.MaxValue,
            OpenMachine = static (_, _) => new HashChainStateMachine(static (_, _) => { }) { CheckpointBytes = 1 },
        });
        Cluster.InvariantChecker.OnCommitted = command =>
            _history.Add((command.Position.Index, Crc32C.Compute(_history[^1].Hash, command.Payload.Span)));
        RunUntil(() => Members is { Identity: not 0 }, "the cluster has an identity");
    }

    public SimulatedCluster Cluster { get; }

    /// <summary>The leader's list of members, if it is committed.</summary>
    public Configuration? Members => Cluster.Leader is { } leader ? GrowingCluster.CommittedMembers(leader) : null;

    /// <summary>Adds a new node as a witness, and waits until it votes.</summary>
    public SimulatedNode AddWitness()
    {
        SimulatedNode node = Cluster.AddNode();
        Add(node, asWitness: true);
        RunUntilSettled(node);
        return node;
    }

    /// <summary>Asks each leader for the addition until one has committed it. The node may be down.</summary>
    public void Add(SimulatedNode node, bool asWitness)
    {
        System.Net.EndPoint address = SimulatedCluster.AddressOf(node.Id);
        Change(
            asWitness ? MembershipChange.AddWitness(node.Id, address) : MembershipChange.Add(node.Id, address), members => members.IsMember(node.Id));
    }

    public void Remove(SimulatedNode node) => Change(MembershipChange.Remove(node.Id), members => !members.IsMember(node.Id));

    public void Change(MembershipChange change, Func<Configuration, bool> isDone)
    {
        (SimulatedMembership? request, SimulatedNode? asked) = (null, null);
        RunUntil(
            () =>
            {
                if (Cluster.Leader is { } leader && (request is not { IsOver: false } || leader != asked) && !(Members is { } list && isDone(list)))
                    (request, asked) = (leader.Change(change), leader);
                return Members is { } members && isDone(members);
            },
            $"{change} is done");
    }

    /// <summary>Repeats each write until a leader has acknowledged it. A few writes fill a checkpoint.</summary>
    public void Write(int commands)
    {
        for (int i = 0; i < commands; i++)
        {
            byte[] payload = [.. BitConverter.GetBytes(_random.NextUInt64()), .. new byte[1000]];
            SimulatedProposal? write = null;
            RunUntil(() => (write is { Failure: null } ? write : write = Cluster.Leader?.Propose(payload))?.Result is not null, "a write succeeds");
            _acknowledged.Add(payload);
        }
    }

    /// <summary>Begins a read on a running member. If it succeeds, it must see every write that was applied before it.</summary>
    public void BeginRead(SimulatedNode node)
    {
        LogIndex lastWrite = _history[^1].Index;
        if (node is { IsWorking: true, IgnoresDataGaps: false })
            node.Read(() => Cluster.FirstViolation ??= FindViolation(node, lastWrite, "answers a read"));
    }

    /// <summary>Whether a member votes with its current incarnation, and is ready unless it is a witness.</summary>
    public bool IsSettled(SimulatedNode node) => node.IsWorking && Members is { } members && members.IsVoter(node.Id)
        && members.IncarnationOf(node.Id) == node.DiskIncarnation && members.Equals(GrowingCluster.CommittedMembers(node))
        && !node.Driver!.IsRebuilding && (members.IsWitness(node.Id) || node.Driver.NotReadyReason is null);

    public void RunUntilSettled(SimulatedNode node) => RunUntil(() => IsSettled(node), $"member {node.Id} votes in its role");

    /// <summary>Checks that all members have their roles, and that every full member has all acknowledged writes.</summary>
    public void VerifyAgreement()
    {
        Write(commands: 1);
        RunUntil(
            () => Cluster.Nodes.All(node => IsSettled(node) && node.Driver!.Applied >= _history[^1].Index), "the members have applied the log");
        IReadOnlyList<byte[]> history = Cluster.History;
        if (!_acknowledged.TrueForAll(write => history.Any(write.SequenceEqual)))
            throw new SimulationException("An acknowledged write is lost.");
    }

    public void Run(long micros)
    {
        bool hasPassed = false;
        Cluster.Events.ScheduleAfter(micros, () => hasPassed = true);
        RunUntil(() => hasPassed, "the time has passed");
    }

    public void RunUntil(Func<bool> condition, string goal)
    {
        try
        {
            Cluster.RunUntil(() =>
            {
                CheckServingMembers();
                return condition();
            });
        }
        catch (SimulationException failure)
        {
            IEnumerable<string> states = Cluster.Nodes.Where(static node => node.IsUp)
                .Select(static node => $"Member {node.Id}: {node.Driver!.NotReadyReason} {node.Driver.Status.Configuration}");
            throw new SimulationException($"Waiting until {goal}: {failure.Message} {string.Join("; ", states)}", failure);
        }
    }

    private void CheckServingMembers()
    {
        foreach (SimulatedNode node in Cluster.Nodes)
        {
            if (node is { IsWorking: true, IgnoresDataGaps: false, Driver: { } driver }
                && (driver.Role == Role.Leader || driver.NotReadyReason is null)
                && FindViolation(node, driver.Applied, driver.Role == Role.Leader ? "leads" : "is ready") is { } violation)
                throw violation;
        }
    }

    private SimulationException? FindViolation(SimulatedNode node, LogIndex required, string activity)
    {
        HashChainStateMachine machine = (HashChainStateMachine)node.Machine!;
        int count = (int)machine.AppliedCommandCount;
        bool matches = _history[count] == (node.Machine!.Applied.Index, machine.Hash);
        return matches && (count + 1 == _history.Count || _history[count + 1].Index > required)
            ? null
            : new SimulationException($"Member {node.Id} {activity} with {count} of {_history.Count - 1} commands.");
    }
}

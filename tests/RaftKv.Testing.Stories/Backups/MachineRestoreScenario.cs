using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.Disk;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>Starts a new cluster with <see cref="ClusterRecovery.Restore"/> under power failures, adds a member, and checks all states.</summary>
/// <param name="backup">A backup of a <see cref="HashChainStateMachine"/>.</param>
/// <param name="included">The old cluster's commands up to the backup's position.</param>
/// <param name="formatMax">The newest state machine format.</param>
/// <param name="random">Chooses the members and the faults.</param>
internal sealed class MachineRestoreScenario(byte[] backup, Command[] included, int formatMax, SplittableRandom random)
{
    // A few more than a restore has, so that some are not interrupted.
    private const int DiskOperationsMax = 50;

    private readonly SimulatedCluster _cluster = new(new SimulatedClusterOptions
    {
        Seed = random.NextUInt64(),
        Members = 1 + random.Next(3),
        Formats = SimulatedBuildCatalog.SupportedFormatsOf(SimulatedBuildCatalog.LastBuild, 1, formatMax),
        RaisesFormat = false,
        OpenMachine = static (_, _) => MachineBackupWorkload.CreateMachine(),
    });

    /// <exception cref="SimulationException">A check has failed.</exception>
    public void Run()
    {
        foreach (SimulatedNode node in _cluster.Nodes)
        {
            RaftNodeOptions original = node.ProcessOptions!;
            node.Wipe();
            RequireDamagedCopyRefused(node, original);
            RestoreWithPowerFailure(node, original);
        }
        foreach (SimulatedNode node in _cluster.Nodes)
        {
            node.Start();
            if (node.Driver is not { StopReason: null, IsRebuilding: false })
                throw new SimulationException($"Restore: member {node.Id} has no usable state after a power failure. {node.StartFailure?.Message}");
        }
        _cluster.RunUntil(() => _cluster.Leader is not null);
        SimulatedNode leader = _cluster.Leader!;
        SimulatedNode added = _cluster.AddNode();
        byte[] payload = [1];
        SimulatedProposal write = leader.Propose(payload);
        // A cluster from a state at position zero refuses new members until its first command.
        if (included.Length == 0)
            _cluster.RunUntil(() => write.IsOver);
        leader.Change(MembershipChange.Add(added.Id, SimulatedCluster.AddressOf(added.Id)));
        _cluster.RunUntil(() => write.Result is { } result && _cluster.Nodes.All(node => node.Machine!.Applied == result.Position));

        uint expected = Crc32C.Compute(included.Aggregate(0u, static (hash, command) => Crc32C.Compute(hash, command.Payload.Span)), payload);
        if (_cluster.Nodes.FirstOrDefault(node => ((HashChainStateMachine)node.Machine!).Hash != expected) is { } wrong)
            throw new SimulationException($"Restore: member {wrong.Id} did not start from the state after the backup's {included.Length} commands.");
        int format = _cluster.InvariantChecker.CommittedCommands.Single().Format;
        if (included is [.., var last] && format < last.Format)
            throw new SimulationException($"Restore: the state machine format went back from {last.Format} to {format}.");
    }

    private void RequireDamagedCopyRefused(SimulatedNode node, RaftNodeOptions original)
    {
        byte[] damaged = [.. backup];
        int offset = random.Next(damaged.Length);
        damaged[offset] ^= 1;
        if (TryRestore(node, original, random.Chance(0.5) ? damaged : damaged[..offset]) is null || node.Disk.Files().Count > 0)
            throw new SimulationException($"Restore: a backup that is damaged at offset {offset} has changed the directory.");
    }

    private void RestoreWithPowerFailure(SimulatedNode node, RaftNodeOptions original)
    {
        long fatalOperation = node.Disk.Operations + 1 + random.Next(DiskOperationsMax);
        node.Disk.Faults = operation => operation.Number == fatalOperation ? DiskFault.Crash : DiskFault.None;
        bool hasFailed = TryRestore(node, original, backup) is not null;
        node.Disk.Faults = null;
        node.Disk.Crash();
        // If the power failed in the last flush, the directory may be complete. The member's start shows whether it is.
        if (hasFailed && TryRestore(node, original, backup) is { Error: not RaftKvError.WrongDirectory } error)
            throw new SimulationException($"Restore: an interrupted call cannot be repeated: {error.Message}", error);
        node.Disk.Crash();
    }

    private RaftKvException? TryRestore(SimulatedNode node, RaftNodeOptions original, byte[] bytes)
    {
        // A crash ends the handles of a disk, so each attempt needs new options.
        RaftNodeOptions options =
            _cluster.Options.CreateNodeOptions(node, isInitialMember: true, original.TimeProvider, original.TestHooks, original.OpenTransport);
        using MemoryStream stream = new(bytes);
        try
        {
            ClusterRecovery.Restore(options, stream, static _ => MachineBackupWorkload.CreateMachine());
            return null;
        }
        catch (RaftKvException error)
        {
            return error;
        }
    }
}

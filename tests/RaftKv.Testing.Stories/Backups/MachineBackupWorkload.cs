using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>Clients that write to an application's state machine and back it up on any member. One backup is restored at the end.</summary>
internal sealed class MachineBackupWorkload : Workload
{
    private readonly List<(LogPosition Position, byte[] Bytes)> _backups = [];
    private LogIndex _lastAcknowledged;

    public static Simulation Simulation { get; } = new(static () => new MachineBackupWorkload());

    internal override bool RunsOnOneThread => true;

    protected override int FormatMax => 2;

    public static HashChainStateMachine CreateMachine() => new(static (_, _) => { }) { CheckpointBytes = 2000 };

    internal override IStateMachine Open(NodeId member, IStorageDirectory directory) => CreateMachine();

    internal override string Draw(SplittableRandom random, int members, long number) =>
        FormattableString.Invariant($"c{1 + random.Next(4)} {1 + random.Next(members)} {(random.Chance(0.1) ? "backup" : "write")} {number}");

    internal override Task ActAsync(string client, SimulatedNode node, string words, SplittableRandom random) =>
        words.StartsWith("backup", StringComparison.Ordinal) ? TryBackUpAsync(node) : ProposeAsync(node, random);

    // So a backup may fail under faults, but must succeed on every member once they are healed.
    internal override Task<bool> ProbeAsync(SimulatedNode node) => TryBackUpAsync(node);

    internal override string Fingerprint(SimulatedNode node) => $"{node.Machine!.Applied} {((HashChainStateMachine)node.Machine).Hash}";

    public override IReadOnlyList<string> Judge()
    {
        SplittableRandom random = new SplittableRandom(Cluster.Options.Seed).Fork("restore");
        (LogPosition position, byte[] bytes) = _backups[random.Next(_backups.Count)];
        Command[] included = [.. Cluster.InvariantChecker.CommittedCommands.Where(command => command.Position.Index <= position.Index)];
        new MachineRestoreScenario(bytes, included, FormatMax, random).Run();
        return [];
    }

    private async Task ProposeAsync(SimulatedNode node, SplittableRandom random)
    {
        try
        {
            CommandResult result = await node.Requests!.ProposeAsync(BitConverter.GetBytes(random.NextUInt64())).ConfigureAwait(false);
            _lastAcknowledged = LogIndex.Max(_lastAcknowledged, result.Position.Index);
        }
        catch (RaftKvException)
        {
            // A backup need not include a write that was not acknowledged.
        }
    }

    private async Task<bool> TryBackUpAsync(SimulatedNode node)
    {
        LogIndex required = _lastAcknowledged;
        using MemoryStream backup = new();
        try
        {
            LogPosition position = await ((SimulatedRaftNode)node.Requests!).BackupAsync(backup).ConfigureAwait(false);
            if (position.Index < required)
                throw new SimulationException($"Backup: member {node.Id} saved the state at {position}, after command {required} was acknowledged.");
            _backups.Add((position, backup.ToArray()));
            return true;
        }
        catch (RaftKvException)
        {
            return false;
        }
    }
}

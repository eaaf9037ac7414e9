using RaftKv.Node;
using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>What is left of a cluster that loses its power now, together with every disk but one.</summary>
internal sealed class SurvivorDisk : ICommandResults
{
    private readonly SimulatedDisk _disk;
    private readonly LogIndex _acknowledgedIndex;

    public SurvivorDisk(SimulatedCluster cluster, SimulatedNode node, SplittableRandom random)
    {
        (Cluster, Member, _disk) = (cluster, node.Id, node.Disk.CopyAfterPowerFailure(random));
        // A new leader may be about to replace the entries that are not committed.
        _acknowledgedIndex = node.IsWorking ? LogIndex.Min(node.Driver!.Status.Durable, node.Driver.Status.Commit) : LogIndex.Zero;
        // Members without Peers run without this file, and take their incarnation from the log alone.
        if (!_disk.Root.Exists(IdentityFile.FileName))
            IdentityFile.Create(_disk.Root, new NodeIdentity(new RaftNodeOptions().ClusterId, Member, Incarnation: 0));
    }

    /// <summary>The old cluster.</summary>
    public SimulatedCluster Cluster { get; }

    public NodeId Member { get; }

    public IReadOnlyDictionary<string, byte[]> Files => field ??= _disk.Files().ToDictionary(static path => path, _disk.ReadFile);

    /// <summary>
    /// Returns the state after the last entry of the survivor's log, or null if that log does not list the survivor as a member. The survivor's store
    /// is not used: the commands that the old cluster committed take its place.
    /// </summary>
    /// <param name="through">An earlier entry to stop at.</param>
    public ComparableStoreContents? ComputeExpectedState(LogIndex? through = null)
    {
        IStorageDirectory root = _disk.CopyWithOnlyFlushedData().Root;
        using WriteAheadLog log =
            WriteAheadLog.OpenUnguarded(root.OpenDirectory(DataDirectoryNames.LogFolder), new() { KeepWhatFollowsDamage = true });
        EntryStore entries = new(log, default, Raft.Membership.Configuration.Empty);
        RaftRestore restored = entries.Restore(Member, ReadCheckpointPosition(root));
        if (restored.Last < _acknowledgedIndex)
            throw new SimulationException($"The log of member {Member} ends at {restored.Last}, although it acknowledged {_acknowledgedIndex}.");
        if (!restored.ConfigurationAt(restored.Last).IsMember(Member))
            return null;
        using KeyValueStateMachine machine = new(new MemoryDirectory(), ExpectedStateLedger.StoreOptions, wakesWatchesInline: true);
        LogIndex last = through ?? restored.Last;
        LogIndex lastCheckpointed = LogIndex.Min(restored.Applied, last);
        foreach (Command command in Cluster.InvariantChecker.CommittedCommands.Where(command => command.Position.Index <= lastCheckpointed))
            machine.Apply([command], this);
        CommandApplier applier = new(machine, NodeId.None, session: 0, restored.Applied, ForcedSimulatedCluster.Formats);
        applier.Begin(run: 0, restored);
        for (LogIndex index = restored.Applied.Next; index <= last; index = index.Next)
            applier.Apply([entries.Read(new LogRange(index, index))]);
        using MvccReadTransaction view = machine.Store.BeginRead();
        return ComparableStoreContents.Read(view, last.Value);
    }

    bool ICommandResults.IsAwaited(int position) => false;

    void ICommandResults.Set(int position, ReadOnlyMemory<byte> result)
    {
    }

    private static LogPosition ReadCheckpointPosition(IStorageDirectory root)
    {
        using KeyValueStateMachine machine = new(root.OpenDirectory(DataDirectoryNames.StoreFolder), ExpectedStateLedger.StoreOptions);
        return machine.Applied;
    }
}

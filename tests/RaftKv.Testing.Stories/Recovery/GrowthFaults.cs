using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>The faults that make a member of a grown cluster fall back to an old list of members. Each checks its own outcome.</summary>
internal sealed class GrowthFaults(GrowingCluster world)
{
    private const long OutageMicros = 4_000_000;
    private const int RecordHeaderBytes = 64;

    private SimulatedCluster Cluster => world.Cluster;

    private SimulatedNode First => world.First;

    /// <summary>Empties the first member, and cuts it off as soon as it has stored a list. It must not lead, even after a restart.</summary>
    public void LoseDiskAndLink(bool restarts)
    {
        First.Wipe(waits: true);
        First.Start();
        world.RunUntil(() => First.Core!.Status.Configuration.IsMember(First.Id), "the first member receives a list");
        world.Isolate(First);
        if (restarts)
        {
            Cluster.Run(Cluster.Options.TickMicros);
            First.Crash();
            First.Start();
        }
        Cluster.Run(OutageMicros);
        Require(First.Driver!.Role != Role.Leader, "a member that began empty leads alone");
        Cluster.Network.Heal();
    }

    /// <summary>Stops the first member, and zeroes its log from the first list with several voters, or with several members.</summary>
    public void LoseEndOfLog(bool keepsLearners)
    {
        LogIndex index = First.Core!.Status.ConfigurationIndex;
        while (IsLost(First.Core.ConfigurationAt(index.Previous)))
            index = index.Previous;
        // A newer checkpoint would reveal the loss, and the start would be refused.
        if (First.Machine!.Durable.Index >= index)
            First.DeleteFiles(DataDirectoryNames.StoreFolder);
        First.Crash();
        (string path, WalRecordInfo record) = FindLast(First, record => record.Type == "Entry" && record.Index == index.Value);
        byte[] content = First.Disk.ReadFile(path);
        content.AsSpan((int)record.Offset).Clear();
        First.Disk.WriteFile(path, content);

        bool IsLost(Configuration members) => (keepsLearners ? members.Voters.Length : members.Members().Length) > 1;
    }

    /// <summary>Starts the first member while it can reach its peers. It must get a new disk identity without having led.</summary>
    public void ReturnConnected()
    {
        long lostIncarnation = First.DiskIncarnation;
        First.Start();
        world.RunUntil(() => First.DiskIncarnation != lostIncarnation || First.Driver!.Role == Role.Leader, "the first member is repaired");
        Require(First.DiskIncarnation != lostIncarnation, "a member leads on an old list, although it can reach its peers");
    }

    /// <summary>Lets the first member serve alone. At the first contact, it must stop permanently without disturbing the others.</summary>
    /// <param name="starts">How often it starts meanwhile. Each start raises its term.</param>
    /// <param name="restartsAtContact">Whether it starts once more when the links return.</param>
    public void ReturnCutOff(int starts, bool restartsAtContact)
    {
        SimulatedNode[] others = [.. Cluster.Nodes.Skip(1)];
        world.Isolate(First);
        Cluster.InvariantChecker.ExcusedMember = First.Id;
        for (int start = 0; start < starts; start++)
        {
            First.Crash();
            First.Start();
            SimulatedProposal doomedWrite = First.Propose([0]);
            world.RunUntil(() => doomedWrite.Result is not null, "a sole voter serves without its peers");
        }
        world.VerifyAgreement(others);
        Term term = others[0].Driver!.Term;
        if (restartsAtContact)
            First.Crash();
        Cluster.Heal();
        world.RunUntil(() => !First.IsWorking, "the second leader stops");
        world.VerifyAgreement(others);
        Require(others.All(node => node.Driver!.Term == term), "the second leader has changed the term of the others");
        First.Crash();
        Require(IsStartRefused(First), "the second leader starts again");
        First.Wipe(waits: true);
        Cluster.InvariantChecker.ExcusedMember = NodeId.None;
        First.Start();
    }

    /// <summary>Stops a member, and damages its term and vote, and every list in which the others are a quorum.</summary>
    public void DamagePromotion(SimulatedNode node)
    {
        RaftCore core = node.Core!;
        // A graceful stop marks the end of the log, so that the damage does not look like a torn write.
        node.Stop();
        world.RunUntil(() => !node.IsWorking, $"member {node.Id} stops");
        node.Exit();
        node.Crash();
        List<(string Path, WalRecordInfo Record)> victims = [FindLast(node, static record => record.Type == "State")];
        for (LogIndex index = core.Status.ConfigurationIndex; core.ConfigurationAt(index).Voters.Length > 2; index = index.Previous)
            victims.Add(FindLast(node, record => record.Type == "Entry" && record.Index == index.Value));
        foreach ((string path, WalRecordInfo record) in victims.Where(static victim => victim.Record.StoredBytes > 0))
            node.Disk.Corrupt(path, record.Offset + RecordHeaderBytes, 0x5A);
    }

    private static bool IsStartRefused(SimulatedNode node)
    {
        try
        {
            node.Start();
            return false;
        }
        catch (RaftKvException refusal) when (refusal.Error == RaftKvError.WrongDirectory)
        {
            return true;
        }
    }

    private static (string Path, WalRecordInfo Record) FindLast(SimulatedNode node, Func<WalRecordInfo, bool> matches)
    {
        using IStorageDirectory log = node.Disk.Root.OpenDirectory(DataDirectoryNames.LogFolder);
        return log.List().Where(static name => name.EndsWith(".wal", StringComparison.Ordinal))
            .SelectMany(name => WalInspector.Records(log, name).Where(matches).Select(record => ($"{DataDirectoryNames.LogFolder}/{name}", record)))
            .Last();
    }

    private static void Require(bool condition, string violation)
    {
        if (!condition)
            throw new SimulationException($"Growth: {violation}.");
    }
}

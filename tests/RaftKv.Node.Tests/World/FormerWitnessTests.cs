using RaftKv.Node.Persistence;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;
using RaftKv.Testing.Network;
using RaftKv.Testing.Recovery;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.World;

/// <summary>A witness is removed while it is down, and added as a full member with its old directory.</summary>
public sealed class FormerWitnessTests
{
    private const long Second = 1_000_000;

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, false)]
    [InlineData(2, true)]
    public void It_is_rebuilt_before_it_votes(int fullMembers, bool hasShortLogs)
    {
        WitnessCluster world = new(new SplittableRandom(1), fullMembers, hasShortLogs);
        SimulatedNode member = AddFormerWitness(world);

        member.Start();
        world.RunUntil(() => world.Members?.IsVoter(member.Id) == true, "it is promoted");

        Assert.False(member.Driver!.IsRebuilding);
        world.VerifyAgreement();
    }

    [Fact]
    public void As_a_voter_it_serves_nothing_but_keeps_the_quorum_until_the_others_have_one()
    {
        WitnessCluster world = new(new SplittableRandom(1), fullMembers: 2, hasShortLogs: false);
        SimulatedNode member = AddFormerWitness(world);
        PromoteUnderEarlierRelease(world, member);
        long incarnation = member.DiskIncarnation;
        world.Cluster.Nodes[1].Crash();
        world.Cluster.Nodes[0].Crash();
        world.Cluster.Nodes[0].Start();

        member.Start();
        world.Write(commands: 1);
        Term term = member.Driver!.Term;
        world.Cluster.Leader!.TransferLeadership(member.Id);
        world.Run(20 * Second);
        world.Write(commands: 1);

        Assert.Equal((incarnation, term), (member.DiskIncarnation, member.Driver.Term));
        Assert.Equal(RaftKvError.Repairing, member.Read(static () => { }).Failure?.Error);
        Assert.Contains("was a witness", member.Driver.NotReadyReason, StringComparison.Ordinal);
        Assert.False(SuppliesSnapshot(world, member));
        Assert.True(SuppliesSnapshot(world, world.Cluster.Nodes[0]));
        world.Cluster.Heal();
        world.RunUntil(() => member.DiskIncarnation != incarnation, "it has a new incarnation");
        Assert.Equal((term, world.Cluster.Nodes[0].Id), StoredVote(member));
        world.VerifyAgreement();
    }

    [Fact]
    public void Two_of_three_voters_are_rebuilt_one_after_the_other()
    {
        WitnessCluster world = new(new SplittableRandom(1), fullMembers: 2, hasShortLogs: false);
        SimulatedNode[] members = [world.AddWitness(), world.AddWitness()];
        world.Write(commands: 3);
        foreach (SimulatedNode member in members)
        {
            Readd(world, member);
            PromoteUnderEarlierRelease(world, member);
            member.IgnoresDataGaps = true;
            member.Start();
        }
        SimulatedNode leaving = world.Cluster.Nodes.Take(2).First(node => node != world.Cluster.Leader);
        world.Remove(leaving);

        foreach (SimulatedNode member in members)
        {
            member.Crash();
            member.IgnoresDataGaps = false;
            member.Start();
        }

        world.RunUntil(() => members.All(world.IsSettled), "both are rebuilt");
    }

    [Fact]
    public void A_member_that_has_received_its_entries_is_rebuilt_too()
    {
        WitnessCluster world = new(new SplittableRandom(1), fullMembers: 2, hasShortLogs: false);
        (SimulatedNode member, SimulatedNode receiver) = (AddFormerWitness(world), world.Cluster.Nodes[0]);
        PromoteUnderEarlierRelease(world, member);
        member.IgnoresDataGaps = receiver.IgnoresDataGaps = true;
        member.Start();
        world.RunUntilSettled(member);
        world.Cluster.Leader!.TransferLeadership(member.Id);
        world.RunUntil(() => world.Cluster.Leader == member, "the former witness leads");
        receiver.Wipe(waits: true);
        receiver.Start();
        world.RunUntilSettled(receiver);

        foreach (SimulatedNode node in (SimulatedNode[])[member, receiver])
        {
            node.Crash();
            node.IgnoresDataGaps = false;
        }
        world.Cluster.Heal();

        world.VerifyAgreement();
    }

    [Fact]
    public void The_power_may_fail_at_any_operation_of_the_rebuild()
    {
        bool hasCrashed = true;
        for (int operations = 0; hasCrashed; operations += Seeds.QuickRounds(10) < 10 ? 7 : 1)
        {
            WitnessCluster world = new(new SplittableRandom(2), fullMembers: 2, hasShortLogs: false);
            SimulatedNode member = AddFormerWitness(world);
            PromoteUnderEarlierRelease(world, member);
            member.Start();
            world.Run(Second);
            int remaining = operations;
            member.Disk.Faults = operation => operation.Kind != DiskOperationKind.Read && remaining-- == 0 ? DiskFault.Crash : DiskFault.None;
            world.RunUntil(() => !member.IsUp || world.IsSettled(member), "it crashes or is rebuilt");
            hasCrashed = !member.IsUp;
            member.Disk.Faults = null;

            Assert.Equal([default(GroupId)], ReadLog(member, WalGroupIdMapper.ListStoredGroups));
            world.VerifyAgreement();
        }
    }

    [Fact]
    public void It_cannot_force_a_new_cluster()
    {
        WitnessCluster world = new(new SplittableRandom(1), fullMembers: 2, hasShortLogs: false);
        SimulatedNode member = AddFormerWitness(world);
        PromoteUnderEarlierRelease(world, member);

        RaftKvException refusal = Assert.Throws<RaftKvException>(() => ClusterRecovery.ForceNewCluster(member.Disk.Root, "forced"));

        Assert.Contains("witness", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_state_without_snapshots_is_set_aside_at_the_next_start()
    {
        SimulatedCluster cluster = new(new SimulatedClusterOptions
        {
            Seed = 1,
            Members = 2,
            Formats = SimulatedList.Today,
            OpenMachine = (_, files) => new ListMachine(files, commandsPerCheckpoint: 2),
        });
        SimulatedNode member = AddWitness(cluster);
        SimulatedList.Write(cluster, commands: 10);
        cluster.Run(Second);
        member.Crash();
        Assert.Null(SimulatedList.Change(cluster, MembershipChange.Remove(member.Id)));
        Assert.Null(SimulatedList.Change(cluster, MembershipChange.Add(member.Id, SimulatedCluster.AddressOf(member.Id))));
        SimulatedList.Write(cluster, commands: 2);
        member.IgnoresDataGaps = true;
        member.Start();
        cluster.RunUntil(() => SimulatedList.IsReady(member) && member.Machine!.Durable != LogPosition.Zero);
        member.Crash();
        member.IgnoresDataGaps = false;

        member.Start();
        cluster.RunUntil(() => !member.IsWorking);
        Assert.Contains("when you restart it", member.Driver!.StopReason!.Message, StringComparison.Ordinal);
        member.Crash();
        member.Start();
        cluster.RunUntil(() => SimulatedList.IsReady(member));

        Assert.Equal(13, ((ListMachine)member.Machine!).Count);
    }

    [Fact]
    public void A_full_member_does_not_repair_its_log_with_the_entries_of_a_witness()
    {
        SimulatedCluster cluster = SimulatedList.Settled(seed: 1, members: 2);
        AddWitness(cluster);
        SimulatedList.Write(cluster, commands: 10, bytes: 100);
        LogIndex damaged = cluster.Leader!.Driver!.Commit;
        SimulatedList.Write(cluster, commands: 10);
        cluster.Run(Second);
        cluster.Nodes[0].Crash();
        cluster.Nodes[1].Crash();
        Assert.True(LogBytes.Damage(cluster.Nodes[0].Disk, record => record.Index == damaged.Value && record.StoredBytes > 0, inHeader: false));

        cluster.Nodes[0].Start();
        cluster.Run(3 * Second);
        Assert.True(cluster.Nodes[0].Driver!.IsRepairing);
        cluster.Heal();
        cluster.RunUntil(() => SimulatedList.IsReady(cluster.Nodes[0]));

        Assert.Equal(26, ((ListMachine)cluster.Nodes[0].Machine!).Count);
    }

    [Fact]
    public void Witnesses_become_full_members_and_back_under_random_faults()
    {
        IEnumerable<ulong> seeds = Enumerable.Range(0, Seeds.QuickRounds(40)).Select(static round => Seeds.First + (ulong)round);

        string failures = string.Join('\n', seeds.Select(WitnessStory.Run).OfType<string>());

        Assert.True(failures.Length == 0, failures);
    }

    private static SimulatedNode AddWitness(SimulatedCluster cluster)
    {
        SimulatedList.Write(cluster);
        SimulatedNode node = cluster.AddNode();
        Assert.Null(SimulatedList.Change(cluster, MembershipChange.AddWitness(node.Id, SimulatedCluster.AddressOf(node.Id))));
        return node;
    }

    // The member is down afterwards.
    private static SimulatedNode AddFormerWitness(WitnessCluster world)
    {
        SimulatedNode member = world.AddWitness();
        world.Write(commands: 10);
        Readd(world, member);
        return member;
    }

    private static void Readd(WitnessCluster world, SimulatedNode member)
    {
        world.Run(Second);
        member.Crash();
        world.Remove(member);
        world.Add(member, asWitness: false);
        world.Write(commands: 8);
    }

    // The member is down afterwards.
    private static void PromoteUnderEarlierRelease(WitnessCluster world, SimulatedNode member)
    {
        member.IgnoresDataGaps = true;
        member.Start();
        world.RunUntilSettled(member);
        world.Run(Second);
        member.Crash();
        member.IgnoresDataGaps = false;
    }

    private static bool SuppliesSnapshot(WitnessCluster world, ISimulatedNetworkMember member)
    {
        bool? isSupplied = null;
        member.OpenSnapshot(default, LogPosition.Zero, snapshot => isSupplied = snapshot is not null, () => isSupplied = false);
        world.RunUntil(() => isSupplied is not null, "the snapshot is opened or refused");
        return isSupplied == true;
    }

    private static (Term, NodeId) StoredVote(SimulatedNode member) => ReadLog(member, static log =>
    {
        HardState stored = new RaftGroupLog(log, default, Raft.Membership.Configuration.Empty).State.HardState;
        return (stored.Term, stored.VotedFor);
    });

    // Restarts the member.
    private static T ReadLog<T>(SimulatedNode member, Func<WriteAheadLog, T> read)
    {
        member.Crash();
        T result;
        using (IStorageDirectory folder = member.Disk.Root.OpenDirectory("wal"))
        using (WriteAheadLog log = WriteAheadLog.Open(folder, new WalOptions { SegmentBytes = 64 * 1024 }))
            result = read(log);
        member.Start();
        return result;
    }
}

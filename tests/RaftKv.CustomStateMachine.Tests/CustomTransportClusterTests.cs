using System.Net;
using System.Text.Json.Nodes;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.Network;

namespace RaftKv.CustomStateMachine.Tests;

/// <summary>A cluster over a custom transport is operated and protected like one over TCP. This project has no access to internals.</summary>
[Long]
public sealed class CustomTransportClusterTests
{
    private static readonly ReadOptions Local = new() { Serializable = true };

    [Fact]
    public async Task A_member_that_does_not_lead_changes_the_membership_and_moves_the_leadership()
    {
        await using ByteTransportCluster cluster = new(1);
        await cluster.StartAsync(1, 2, 3, 4);
        await cluster[1].Members.ChangeAsync(MembershipChange.AddLearner(new(2), AddressOf(2)));
        // A learner never leads, so it forwards every change. The changes are forced, because a stalled voter would count as unreachable.
        ClusterMembers members = cluster[2].Members;
        await cluster[2].ReadBarrierAsync();

        await members.ChangeAsync(MembershipChange.Add(new(3), AddressOf(3)).Force());
        await WaitForVotersAsync(members, 1, 3);
        await members.MoveLeaderAsync(new(3));
        await members.ChangeAsync(MembershipChange.Replace(new(1), new(4), AddressOf(4)).Force());
        await WaitForVotersAsync(members, 3, 4);
        await members.MoveAsync(new(4), AddressOf(44));
        await members.ChangeAsync(MembershipChange.Remove(new(3)).Force());
        await WaitForVotersAsync(members, 4);

        Assert.Equal(AddressOf(44), members.List()[^1].Address);
        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => members.MoveAsync(new(9), AddressOf(9)));
        Assert.Equal(RaftKvError.MembershipRefused, refusal.Error);
    }

    [Fact]
    public async Task An_emptied_member_and_a_damaged_member_are_repaired()
    {
        await using ByteTransportCluster cluster = new(3);
        await cluster.StartAsync(1, 2, 3);
        await cluster[1].PutAsync("key", "value");
        await cluster.SettleAsync(voters: 3);

        await cluster.StopAsync(1);
        cluster.Disks.Remove(1);
        await cluster.StartAsync(1);
        await cluster.SettleAsync(voters: 3);
        await cluster.StopAsync(2);
        cluster.Disks[2].WriteFile("store/store.db", Enumerable.Repeat((byte)0x5a, cluster.Disks[2].ReadFile("store/store.db").Length).ToArray());
        await cluster.StartAsync(2);
        await cluster.SettleAsync(voters: 3);

        Assert.Equal("value", (await cluster[1].GetAsync("key", Local))!.ValueText);
        Assert.Equal("value", (await cluster[2].GetAsync("key", Local))!.ValueText);
    }

    [Fact]
    public async Task Every_member_reports_scheduled_backups_and_collects_the_diagnostics_of_all()
    {
        await using ByteTransportCluster cluster = new(3) { Backup = new() { Target = new MemoryTarget(), Interval = TimeSpan.FromSeconds(1) } };
        await cluster.StartAsync(1, 2, 3);
        long revision = (await cluster[1].PutAsync("key", "value")).Revision;

        foreach (KeyValueStore store in new[] { cluster[1], cluster[2], cluster[3] })
        {
            await Until.True(() => store.BackupStatus?.Revision >= revision, "the write is in a backup");
            await Until.True(async () => HasFactsOfAll(await store.Diagnostics.CollectAsync(withHashes: true)), "all members have responded");
        }

        static bool HasFactsOfAll(string json) => JsonNode.Parse(json)!["answers"]!.AsArray().Count(static facts => facts!["hash"] is not null) == 3;
    }

    [Fact]
    public async Task The_first_member_of_a_grown_cluster_rejoins_with_an_empty_directory_and_its_old_settings()
    {
        await using ByteTransportCluster cluster = await GrowAndWipeFirstMemberAsync();

        await cluster.StartAsync(1);

        // On a busy machine the others may reach it too late. It then bootstraps, and the operator repeats the start.
        for (int attempt = 0; attempt < 10 && cluster[1].Members.List().Count == 1; attempt++)
        {
            await cluster.StopAsync(1);
            cluster.Disks.Remove(1);
            await cluster.StartAsync(1);
        }
        Assert.NotEqual(1, cluster[1].Members.List().Count);
        await cluster.SettleAsync(voters: 3);
        Assert.Equal("value", (await cluster[1].GetAsync("key", Local))!.ValueText);
    }

    [Fact]
    public async Task A_second_cluster_of_one_member_stops_when_the_leader_of_the_first_reaches_it()
    {
        await using ByteTransportCluster cluster = await GrowAndWipeFirstMemberAsync();
        await cluster.StopAsync(2, 3);
        await cluster.StartAsync(1);
        await cluster.SettleAsync(voters: 1);

        await cluster.StartAsync(2, 3);

        await Until.True(() => cluster[1].Status.Fault is not null, "member 1 stops");
        Assert.Contains("another cluster with the same name has a leader", cluster[1].Status.Fault!.Message, StringComparison.Ordinal);
        Assert.Equal("value", (await cluster[2].GetAsync("key"))!.ValueText);
    }

    [Fact]
    public async Task A_member_with_the_directory_of_another_cluster_is_reported_and_keeps_its_data()
    {
        await using ByteTransportCluster cluster = new(3), other = new(3);
        await Task.WhenAll(StartAndPutAsync(cluster, "ours"), StartAndPutAsync(other, "theirs"));
        await Task.WhenAll(cluster.StopAsync(3), other.StopAsync(3));
        cluster.Disks[3] = other.Disks[3];

        await cluster.StartAsync(3);

        await Until.True(() => cluster[1].Status.Conflict is not null && cluster[3].Status.Conflict is not null, "both sides report the conflict");
        await cluster[1].PutAsync("key", "still ours");
        Assert.Equal("theirs", (await cluster[3].GetAsync("key", Local))!.ValueText);
        Assert.Null(cluster[3].Status.Leader);

        static async Task StartAndPutAsync(ByteTransportCluster members, string value)
        {
            await members.StartAsync(1, 2, 3);
            await members[1].PutAsync("key", value);
            await members.SettleAsync(voters: 3);
        }
    }

    [Fact]
    public async Task A_leader_does_not_read_under_a_lease_that_its_followers_do_not_keep()
    {
        await using ByteTransportCluster cluster = await GrowAsync(membersWithLeaseReads: [1]);
        await cluster[1].ReadBarrierAsync();

        cluster.LosesMessages = true;
        Task<long> read = cluster[1].ReadBarrierAsync().AsTask();
        await Until.True(() => cluster[1].Status.Role != Role.Leader, "member 1 has stepped down");

        Assert.False(read.IsCompleted);
        cluster.LosesMessages = false;
        await read;
    }

    [Fact]
    public async Task A_leader_reads_without_messages_once_its_followers_have_confirmed_lease_reads()
    {
        await using ByteTransportCluster cluster = await GrowAsync(membersWithLeaseReads: [1, 2, 3]);

        await Until.True(
            async () =>
            {
                KeyValueStore leader = cluster[(int)(await cluster[1].WaitForLeaderAsync()).Value];
                await leader.ReadBarrierAsync();
                cluster.LosesMessages = true;
                Task read = leader.ReadBarrierAsync().AsTask();
                await read.WaitAsync(TimeSpan.FromMilliseconds(50), TimeProvider.System).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                bool isServed = read.IsCompleted;
                cluster.LosesMessages = false;
                await read;
                return isServed;
            },
            "a read is served under the lease");
    }

    private static EndPoint AddressOf(int member) => MemoryNetwork.AddressOf(new NodeId(member));

    private static Task WaitForVotersAsync(ClusterMembers members, params long[] voters) => Until.True(
        () => members.List().Where(static member => member.Kind == MemberKind.Voter).Select(static member => member.NodeId.Value)
            .SequenceEqual(voters),
        $"the voters are {string.Join(", ", voters)}");

    private static async Task<ByteTransportCluster> GrowAsync(int[] membersWithLeaseReads)
    {
        ByteTransportCluster cluster = new(1) { MembersWithLeaseReads = membersWithLeaseReads };
        await cluster.StartAsync(1, 2, 3);
        await cluster[1].PutAsync("key", "value");
        await cluster[1].Members.ChangeAsync(MembershipChange.Add(new(2), AddressOf(2)).Force());
        await cluster[1].Members.ChangeAsync(MembershipChange.Add(new(3), AddressOf(3)).Force());
        await cluster.SettleAsync(voters: 3);
        return cluster;
    }

    private static async Task<ByteTransportCluster> GrowAndWipeFirstMemberAsync()
    {
        ByteTransportCluster cluster = await GrowAsync(membersWithLeaseReads: []);
        await cluster.StopAsync(1);
        cluster.Disks.Remove(1);
        return cluster;
    }
}

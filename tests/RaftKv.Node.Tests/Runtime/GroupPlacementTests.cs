using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="NodeHost"/>: groups are created, moved and deleted, and hosts are added and moved.</summary>
public sealed class GroupPlacementTests
{
    private static readonly NodeId Three = new(3);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_call_for_a_group_that_is_being_opened_names_the_other_call()
    {
        await using HostCluster cluster = await StartAsync(hosts: 3, 1);
        GroupId group = new(2);
        Task forgetting = Task.CompletedTask;
        async Task ForgetAsync() => await cluster[3].ForgetGroupAsync(group, Token);

        await cluster[3].JoinGroupAsync(group, store =>
        {
            forgetting = ForgetAsync();
            return new ListMachine(store, 100);
        }, Token);

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => forgetting);
        Assert.StartsWith("Another call is starting or forgetting group 2", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_new_group_uses_the_address_to_which_the_other_groups_have_moved_a_host()
    {
        await using HostCluster cluster = await StartAsync(hosts: 3, 1, 2);
        await MoveHostThreeAsync(cluster, 1, 2);

        await cluster.StartGroupAsync(3);

        await WriteOnHostThreeAsync(cluster, 1, 2, 3);
        Assert.Equal(cluster.AddressOf(3), cluster.Node(1, 3).Members.List().Single(static member => member.NodeId == Three).Address);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_group_that_has_missed_the_move_of_a_host_disturbs_no_group(bool restarts)
    {
        await using HostCluster cluster = await StartAsync(hosts: 3, 1, 2);
        foreach (NodeHost host in cluster.Hosts)
            await host.Find(new GroupId(2))!.DisposeAsync();
        await MoveHostThreeAsync(cluster, 1);
        if (restarts)
        {
            await RestartHostsAsync(cluster);
            await cluster.StartGroupAsync(1);
        }

        await cluster.StartGroupAsync(2);

        await WriteOnHostThreeAsync(cluster, 1, 2);
        // The request goes to the leader at the address in use, which its group does not know yet.
        await cluster.Node(1, 2).Members.MoveLeaderAsync(Three, Token);
        await cluster.Node(1, 2).Members.MoveAsync(Three, cluster.AddressOf(3), Token);
    }

    [Fact]
    public async Task A_host_is_found_at_its_configured_address_if_no_group_has_a_working_one()
    {
        await using HostCluster cluster = await StartAsync(hosts: 3, 1);
        cluster.AssignNewAddress(3);

        await RestartHostsAsync(cluster);
        await cluster.StartGroupAsync(1);

        await WriteOnHostThreeAsync(cluster, 1);
    }

    [Fact]
    public async Task A_new_group_may_name_a_host_that_only_a_running_group_knows()
    {
        await using HostCluster cluster = await StartAsync(hosts: 2, 1);
        cluster.AssignNewAddress(3);
        await cluster.StartHostAsync(3);
        await cluster.StartMemberAsync(3, 1);
        await cluster.Node(1, 1).Members.AddAsync(Three, cluster.AddressOf(3), Token);

        await cluster.StartGroupAsync(2, 1, 3);
        await cluster.StartMemberAsync(1, 3);

        await WriteOnHostThreeAsync(cluster, 2);
        Assert.Equal([1, 2], cluster.Node(1, 3).Members.List().Select(static member => member.NodeId.Value));
    }

    [Fact]
    public async Task Replicas_that_join_a_moving_group_never_bootstrap_a_second_one()
    {
        await using HostCluster cluster = new(6);
        await cluster.StartHostsAsync();
        await cluster.StartGroupAsync(1, 1, 2, 3);
        await cluster.Node(1, 1).ProposeAsync(new byte[] { 1 }, Token);
        RaftNode[] joiners = await Task.WhenAll(((long[])[4, 5, 6]).Select(host => cluster.JoinMemberAsync(host, 1)));
        Assert.All(joiners, static joiner => Assert.Empty(joiner.Members.List()));

        foreach (RaftNode joiner in joiners)
        {
            await cluster.Node(1, 1).Members.AddAsync(joiner.NodeId, cluster.AddressOf(joiner.NodeId.Value), Token);
            await Until.True(() => joiner.Status.IsReady, "the new replica votes");
        }
        foreach (long host in (long[])[1, 2, 3])
        {
            await joiners[0].Members.RemoveAsync(new NodeId(host), Token);
            await DeleteAsync(cluster, group: 1, host);
        }

        await joiners[2].ProposeAsync(new byte[] { 2 }, Token);
        Assert.Equal([[1], [2]], cluster.Machine(6, 1).Commands);
    }

    [Fact]
    public async Task Joining_resumes_every_stored_group_whatever_its_members()
    {
        await using HostCluster cluster = new(6);
        await cluster.StartHostsAsync();
        await cluster.StartGroupAsync(1, 1, 2, 3);
        await cluster.StartGroupAsync(2, 3);
        await WriteOnHostThreeAsync(cluster, 1, 2);

        await RestartHostsAsync(cluster);
        foreach (NodeHost host in cluster.Hosts)
            await Task.WhenAll(host.StoredGroups.Select(group => cluster.JoinMemberAsync(host.NodeId.Value, group.Value)));

        await WriteOnHostThreeAsync(cluster, 1, 2);
        Assert.Equal((2, 2), (cluster.Machine(3, 1).Count, cluster.Machine(3, 2).Count));
    }

    [Fact]
    public async Task A_host_without_a_network_cannot_join_a_group_that_it_does_not_have()
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        await using NodeHost host = await NodeHost.OpenAsync(new RaftNodeOptions { Storage = disk.Root }, Token);

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => host.JoinGroupAsync(new GroupId(1), new ListMachine(), Token));

        Assert.Equal(RaftKvError.InvalidOptions, refusal.Error);
        await host.StartGroupAsync(new GroupId(1), [], new ListMachine(), Token);
    }

    [Fact]
    public async Task A_group_whose_state_does_not_fit_its_log_is_told_to_leave_the_shared_directory_in_place()
    {
        await using HostCluster cluster = await StartAsync(hosts: 3, 1);
        await Task.WhenAll(Enumerable.Range(0, 110).Select(_ => cluster.Node(3, 1).ProposeAsync(new byte[1], Token).AsTask()));
        await cluster.Node(3, 1).DisposeAsync();
        string stateFile = Path.Combine(cluster.DirectoryOf(3), "groups", "1", "list");
        byte[] state = await File.ReadAllBytesAsync(stateFile, Token);
        await cluster[3].ForgetGroupAsync(new GroupId(1), Token);
        await File.WriteAllBytesAsync(stateFile, state, Token);

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => cluster.JoinMemberAsync(3, 1));

        Assert.Contains("leave it in place", refusal.Message, StringComparison.Ordinal);
        await cluster[3].ForgetGroupAsync(new GroupId(1), Token);
        await cluster.JoinMemberAsync(3, 1);
        await Until.True(() => cluster.Machine(3, 1).Count == 110, "the others have resent the data");
    }

    [Fact]
    public async Task A_stored_group_that_is_started_with_other_members_is_refused_with_the_call_that_resumes_it()
    {
        await using HostCluster cluster = new(2);
        await cluster.StartHostAsync(1);
        await cluster.StartGroupAsync(1, 1);
        await Until.Bootstrapped(cluster.Node(1, 1));
        await cluster.Node(1, 1).DisposeAsync();

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => cluster.StartMemberAsync(1, 1));

        Assert.Equal(RaftKvError.WrongDirectory, refusal.Error);
        Assert.Contains("JoinGroupAsync", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_ID_of_a_deleted_group_does_not_bootstrap_again_and_says_why()
    {
        await using HostCluster cluster = await StartAsync(hosts: 3, 1);
        await DeleteAsync(cluster, group: 1, 1, 2, 3);

        await cluster.StartGroupAsync(1);

        Assert.Empty(cluster.Node(1, 1).Members.List());
        await Until.True(() => Says(cluster.Node(1, 1), "use a new group ID"), "the member says why it has no leader");
    }

    [Fact]
    public async Task A_group_that_has_lost_its_quorum_advises_against_forcing_the_whole_host()
    {
        await using HostCluster cluster = await StartAsync(hosts: 3, 1, 2);
        foreach (long host in (long[])[2, 3])
        {
            await cluster.StopHostAsync(host);
            Directory.Delete(cluster.DirectoryOf(host), recursive: true);
        }
        foreach (long host in (long[])[2, 3])
        {
            await cluster.StartHostAsync(host);
            await cluster.StartMemberAsync(host, 1);
        }

        foreach (NodeHost host in cluster.Hosts)
        {
            RaftNode node = host.Find(new GroupId(1))!;
            await Until.True(() => Says(node, "force-new-cluster"), "the member gives advice");
            Assert.True(Says(node, "Never force the host's own directory"), node.Status.NotReadyReason);
        }
    }

    [Fact]
    public async Task Empty_hosts_wait_for_a_silent_survivor_whose_handshake_has_named_a_group_before_they_started_it()
    {
        await using HostCluster cluster = await StartAsync(hosts: 3, 1, 2);
        foreach (long host in (long[])[2, 3])
        {
            await cluster.StopHostAsync(host);
            Directory.Delete(cluster.DirectoryOf(host), recursive: true);
        }
        await Until.True(() => cluster.Node(1, 1).Status.Raft.Role != Role.Leader, "the survivor sends no entries");
        foreach (long host in (long[])[2, 3])
        {
            await cluster.StartHostAsync(host);
            RaftNode first = await cluster.StartMemberAsync(host, 1);
            await Until.True(() => Says(first, "because member 1 has one"), "the hosts have met");
        }
        await cluster.StopHostAsync(1);

        RaftNode second = await cluster.StartMemberAsync(2, 2);
        await cluster.StartMemberAsync(3, 2);

        bool isWaiting = false;
        await Until.True(() => (isWaiting = Says(second, "may exist at member 1")) || second.Status.Raft.Leader != NodeId.None, "it decides");
        Assert.True(isWaiting);
    }

    [Fact]
    public async Task A_group_without_a_quorum_is_read_from_a_forced_copy_while_the_other_groups_continue()
    {
        await using HostCluster cluster = await StartAsync(hosts: 3, 1, 2);
        await WriteOnHostThreeAsync(cluster, 1, 2);
        await DeleteAsync(cluster, group: 1, 1, 2);
        using TemporaryFolder copy = new();

        await cluster.StopHostAsync(3);
        foreach (string file in Directory.GetFiles(cluster.DirectoryOf(3), "*", SearchOption.AllDirectories))
        {
            string target = Path.Combine(copy.Path, Path.GetRelativePath(cluster.DirectoryOf(3), file));
            Directory.CreateDirectory(Path.GetDirectoryName(target)!);
            File.Copy(file, target);
        }
        await cluster.StartHostAsync(3);
        await cluster.JoinMemberAsync(3, 2);
        ClusterRecovery.ForceNewCluster(copy.Path, "rescue");
        await using NodeHost rescue = await NodeHost.OpenAsync(new() { NodeId = Three, ClusterId = "rescue", DataDirectory = copy.Path }, Token);
        ListMachine machine = new();
        await (await rescue.JoinGroupAsync(new GroupId(1), machine, Token)).ReadBarrierAsync(Token);

        Assert.Equal(1, machine.Count);
        await WriteOnHostThreeAsync(cluster, 2);
        Assert.Equal(3, cluster.Node(3, 2).Members.List().Count);
    }

    private static bool Says(RaftNode node, string words) => node.Status.NotReadyReason?.Contains(words, StringComparison.Ordinal) == true;

    private static async Task<HostCluster> StartAsync(int hosts, params long[] groups)
    {
        HostCluster cluster = new(hosts);
        await cluster.StartHostsAsync();
        foreach (long group in groups)
            await cluster.StartGroupAsync(group);
        foreach (RaftNode node in cluster.Hosts.SelectMany(static host => host.Groups))
            await Until.Bootstrapped(node);
        return cluster;
    }

    private static async Task MoveHostThreeAsync(HostCluster cluster, params long[] groups)
    {
        await cluster.StopHostAsync(3);
        cluster.AssignNewAddress(3);
        await cluster.StartHostAsync(3);
        foreach (long group in groups)
        {
            await cluster.StartMemberAsync(3, group);
            await cluster.Node(1, group).Members.MoveAsync(Three, cluster.AddressOf(3), Token);
        }
        await WriteOnHostThreeAsync(cluster, groups);
    }

    private static async Task RestartHostsAsync(HostCluster cluster)
    {
        foreach (long host in cluster.Hosts.Select(static host => host.NodeId.Value).ToList())
            await cluster.StopHostAsync(host);
        await cluster.StartHostsAsync();
    }

    private static async Task DeleteAsync(HostCluster cluster, long group, params long[] hosts)
    {
        foreach (long host in hosts)
        {
            await (cluster[host].Find(new GroupId(group))?.DisposeAsync() ?? ValueTask.CompletedTask);
            await cluster[host].ForgetGroupAsync(new GroupId(group), Token);
        }
    }

    private static async Task WriteOnHostThreeAsync(HostCluster cluster, params long[] groups)
    {
        foreach (long group in groups)
            await cluster.Node(3, group).ProposeAsync(new byte[1], Token);
    }
}

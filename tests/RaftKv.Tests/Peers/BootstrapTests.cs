using RaftKv.Node;
using RaftKv.Node.Transport;

namespace RaftKv.Tests.Peers;

/// <summary>When empty replicas found a cluster, and what they say while they do not.</summary>
[Long]
public sealed class BootstrapTests
{
    [Fact]
    public async Task Five_empty_replicas_become_one_cluster_of_three_voters_and_each_serves_every_call()
    {
        await using Replicas replicas = new() { Secret = "a secret of the replicas" };
        await Task.WhenAll(Enumerable.Range(1, 5).Select(location => replicas.StartAsync($"r{location}", location)));
        await replicas.UntilOneClusterAsync();

        foreach (string name in replicas.Names)
        {
            long lease = (await Patient.QueryAsync(() => replicas[name].Leases.GrantAsync(TimeSpan.FromMinutes(10)))).Id;
            await Patient.QueryAsync(() => replicas[name].Leases.KeepAliveAsync(lease));
            await replicas.PutAsync(name, "last", name);
            Assert.Equal(name, await replicas.GetAsync("r1", "last"));
        }

        await Until.True(() => replicas["r1"].Members.List().Count(static member => member.Kind == MemberKind.Voter) == 3, "three vote");
        Assert.Equal(5, replicas["r1"].Members.List().Count);
        Assert.All(replicas.Names, name => Assert.InRange(replicas[name].Status.NodeId.Value, 100_000_000_000, 999_999_999_999));
    }

    [Fact]
    public async Task Replicas_that_share_a_list_of_loopback_addresses_each_bind_a_free_one()
    {
        using TemporaryFolder folder = new();
        using ReservedPort first = new(), second = new(), third = new();
        Task<KeyValueStore> OpenAsync(string name) => KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Path.Combine(folder.Path, name),
            Peers = $"localhost:{first.Address.Port}, {second.Address};{third.Address}",
            LogSegmentBytes = 64 * 1024,
        });
        await using KeyValueStore a = await OpenAsync("a"), b = await OpenAsync("b"), c = await OpenAsync("c");

        await Patient.QueryAsync(() => a.PutAsync("key", "value"));

        Assert.Equal("value", (await Patient.QueryAsync(() => c.GetAsync("key")))?.ValueText);
        Assert.Equal(3, b.Members.List().Count);
    }

    [Fact]
    public async Task Replicas_can_share_one_certificate_that_names_only_the_cluster()
    {
        using TestAuthority authority = new();
        await using Replicas replicas = new() { Certificates = new OneCertificate(authority.Issue(1)) };

        await replicas.FoundAsync();

        Assert.Equal("value", await replicas.GetAsync("c", "key"));
    }

    [Fact]
    public async Task Too_few_replicas_report_how_many_are_missing_in_the_log_and_in_errors()
    {
        await using Replicas replicas = new();
        await Task.WhenAll(replicas.StartAsync("a", 1), replicas.StartAsync("b", 2));

        await replicas.ReportsAsync("a", "waits for 1 more", $"{replicas.AddressOf(2)}");
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => replicas["a"].WaitForLeaderAsync());

        Assert.Contains("waits for 1 more", refused.Message, StringComparison.Ordinal);
        await Until.True(() => replicas["a"].Status.NotReadyReason?.Contains("waits for 1 more", StringComparison.Ordinal) == true, "it says so");
    }

    [Fact]
    public async Task Replicas_wait_for_an_unreachable_known_address_and_join_the_cluster_that_appears_there()
    {
        await using Replicas replicas = new() { Voters = 1, Stale = [9] };
        await replicas.StartAsync("old", 9);
        await replicas.PutAsync("old", "key", "value");
        await replicas.StopAsync("old");
        replicas.Voters = 3;
        await Task.WhenAll(replicas.StartAsync("a", 1), replicas.StartAsync("b", 2), replicas.StartAsync("c", 3));
        await replicas.ReportsAsync("a", "cannot bootstrap a cluster until these respond", $"{replicas.AddressOf(9)}");

        await replicas.StartAsync("old", 9);

        Assert.Equal("value", await replicas.GetAsync("b", "key"));
    }

    [Fact]
    public async Task Replicas_do_not_bootstrap_while_discovery_fails()
    {
        await using Replicas replicas = new() { Voters = 1, IsDown = true };
        await replicas.StartAsync("a", 1);
        await replicas.ReportsAsync("a", "cannot bootstrap a cluster", "The registry is down.");

        replicas.IsDown = false;

        await replicas.PutAsync("a", "key", "value");
    }

    [Fact]
    public async Task Replicas_with_MayFound_off_wait_for_a_cluster_and_join_it()
    {
        await using Replicas replicas = new() { MayFound = false };
        await Task.WhenAll(replicas.StartAsync("x", 7), replicas.StartAsync("y", 8), replicas.StartAsync("z", 9));
        await replicas.ReportsAsync("x", "MayFound is off");

        replicas.MayFound = true;
        await replicas.FoundAsync();

        Assert.Equal("value", await replicas.GetAsync("x", "key"));
    }

    [Fact, Slow]
    public async Task Empty_replicas_wait_for_a_survivor_and_join_it_after_ForceNewCluster()
    {
        await using Replicas replicas = new();
        await replicas.FoundAsync();
        await replicas.GetAsync("a", "key");
        await replicas.StopAsync("b", "c");
        await replicas.ReportsAsync("a", "no quorum");
        await Task.WhenAll(replicas.StartAsync("x", 2), replicas.StartAsync("y", 3), replicas.StartAsync("z", 4));
        await replicas.ReportsAsync("x", $"waits for the cluster at {replicas.AddressOf(1)}");
        await replicas.ReportsAsync("a", $"member {replicas["a"].Status.NodeId} at {replicas.AddressOf(1)} has the newest log", "ForceNewCluster");
        await replicas.StopAsync(replicas.Names);

        StoreRecovery.ForceNewCluster(replicas.DirectoryOf("a"), replicas.ClusterId = "orders-2");
        await Task.WhenAll(replicas.StartAsync("a", 1), replicas.StartAsync("p", 2));

        Assert.Equal("value", await replicas.GetAsync("p", "key"));
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => replicas.StartAsync("b", 5));
        Assert.Equal(RaftKvError.WrongDirectory, refused.Error);
    }

    [Fact]
    public async Task Two_clusters_that_meet_report_the_conflict_and_neither_merge_nor_get_new_members()
    {
        await using Replicas replicas = new() { Voters = 1 };
        foreach ((string name, int location) in new[] { ("a", 1), ("b", 2) })
        {
            await replicas.StartAsync(name, location);
            await replicas.PutAsync(name, "key", name);
            await replicas.StopAsync(name);
        }

        await Task.WhenAll(replicas.StartAsync("a", 1), replicas.StartAsync("b", 2));

        await replicas.ReportsAsync("a", "two different clusters", $"{replicas.AddressOf(1)}", $"{replicas.AddressOf(2)}");
        await replicas.ReportsAsync("b", "two different clusters", $"{replicas.AddressOf(1)}", $"{replicas.AddressOf(2)}");
        await replicas.StartAsync("c", 3);
        await replicas.ReportsAsync("c", "two different clusters");
        Assert.Equal(("a", "b"), (await replicas.GetAsync("a", "key"), await replicas.GetAsync("b", "key")));
    }

    [Fact]
    public async Task A_replica_with_a_different_secret_does_not_join_and_logs_the_reason()
    {
        await using Replicas replicas = new() { Voters = 1, Secret = "the secret of the cluster" };
        await replicas.StartAsync("a", 1);
        await replicas.PutAsync("a", "key", "value");
        replicas.Secret = "a secret that was mistyped";

        await replicas.StartAsync("b", 2);

        await replicas.ReportsAsync("b", "cannot bootstrap a cluster until", "secret");
        Assert.Single(replicas["a"].Members.List());
    }

    private sealed class OneCertificate(TransportCertificates certificates) : ICertificateSource
    {
        public TransportCertificates Current() => certificates;
    }
}

namespace RaftKv.Tests.Network;

/// <summary>A member is recorded at an address at which the others reach it.</summary>
[Long]
public sealed class AddressTests
{
    private const string Names = "node1:7001,node2:7001,node3:7001";

    [Theory, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_real_address_is_recorded_when_a_host_name_resolves_to_a_local_one(bool hasBridge)
    {
        using TestNetwork network = TestNetwork.Create();
        TestHost[] hosts = Machines(network);
        foreach (TestHost host in hosts)
        {
            string file = Path.Combine(network.Folder, $"hosts-{host.Name}");
            File.WriteAllLines(file, hosts.Select(one => $"{(one == host && !hasBridge ? "127.0.1.1" : one.Address)} {one.Name}"));
            host.Run($"mount -n --bind {file} /etc/hosts");
            if (hasBridge)
                host.Run("ip link add name docker0 type bridge; ip address add 172.17.0.1/16 dev docker0; ip link set dev docker0 up");
        }

        await FormAndRestartAsync(new Deployment(network, "orders") { Peers = Names }, hosts);
    }

    // The rules of docker run -p 7001:7001, with the container's address on the host itself.
    [Theory, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Containers_behind_published_ports_are_recorded_at_their_host_addresses(bool haveDifferentAddresses)
    {
        using TestNetwork network = TestNetwork.Create();
        TestHost[] hosts = Machines(network);
        foreach ((int at, TestHost host) in hosts.Index())
        {
            string inner = $"172.17.0.{(haveDifferentAddresses ? 2 + at : 2)}";
            host.Run($$"""
                ip address add {{inner}}/32 dev lo
                ip route replace 192.0.2.0/24 dev eth0 src {{inner}}
                nft 'add table ip nat; add chain ip nat in { type nat hook prerouting priority -100; }'
                nft 'add chain ip nat out { type nat hook postrouting priority 100; }'
                nft 'add rule ip nat in tcp dport 7001 dnat to {{inner}}; add rule ip nat out oifname eth0 snat to {{host.Address}}'
                """);
        }

        await FormAndRestartAsync(
            new Deployment(network, "orders") { Peers = string.Join(',', hosts.Select(static host => $"{host.Address}:7001")) }, hosts);
    }

    [Fact, Slow]
    public async Task Pods_behind_a_load_balancer_are_recorded_at_their_own_addresses()
    {
        using TestNetwork network = TestNetwork.Create();
        TestHost[] hosts = Machines(network);
        string targets = string.Join(", ", hosts.Select(static (host, at) => $"{at} : {host.Address}"));
        foreach (TestHost host in hosts)
        {
            host.Run($$"""
                nft 'add table ip nat; add chain ip nat out { type nat hook output priority -100; }'
                nft 'add rule ip nat out ip daddr 192.0.2.200 dnat to numgen random mod 3 map { {{targets}} }'
                """);
        }

        await FormAndRestartAsync(new Deployment(network, "orders") { Peers = "192.0.2.200:7001" }, hosts);
    }

    [Fact, Slow]
    public async Task A_cluster_restarts_at_its_old_addresses_while_dns_is_down()
    {
        using TestNetwork network = TestNetwork.Create();
        Deployment deployment = new(network, "orders");
        Pod[] pods = await deployment.StartAsync(deployment.AddHosts(3));
        await pods[0].PutAsync("key", "value");
        await deployment.StopAsync(pods);

        pods = await new Deployment(network, "orders") { Peers = "unknown:7001" }.StartAsync([.. pods.Select(static pod => pod.Host)]);

        Assert.Equal("value", await pods[2].GetAsync("key"));
    }

    [Fact]
    public async Task A_replica_that_is_unreachable_at_its_configured_address_logs_the_setting_to_fix()
    {
        using TestNetwork network = TestNetwork.Create();
        Deployment deployment = new(network, "orders");
        TestHost[] hosts = deployment.AddHosts(2);
        await deployment.Start(hosts[0], null, "--RaftKv:Voters=1").ReadyAsync();

        Pod lost = deployment.Start(hosts[1], null, "--RaftKv:Voters=1", "--RaftKv:Address=192.0.2.200:7001");

        await lost.Process.ReportsAsync("cannot reach this replica at 192.0.2.200:7001, set Address");
    }

    [Fact, Slow]
    public async Task Instances_in_one_working_directory_use_their_bound_addresses_and_separate_data_directories()
    {
        using TestNetwork network = TestNetwork.Create();
        TestHost host = network.AddHost("laptop");
        string[] addresses = [.. Enumerable.Range(1, 3).Select(static number => $"127.0.1.{number}:5000")];
        HostProcess[] Start() => [.. addresses.Select(address => host.Start(
            "dotnet", new Deployment(network, "orders").Program, $"--contentRoot={network.Folder}", $"--urls=http://{address}", "--UseHttpPort=true",
            $"--RaftKv:Peers={string.Join(',', addresses)}", "--RaftKv:SharedSecret=the secret of the shop's replicas",
            "--environment=Development"))];

        HostProcess[] first = Start();
        await Task.WhenAll(first.Select(static instance => instance.ReportsAsync("Bootstrapping cluster")));
        await FollowOneLeaderAsync(first);
        await Task.WhenAll(first.Select(static instance => instance.StopAsync()));
        HostProcess[] second = Start();
        await FollowOneLeaderAsync(second);

        Assert.Equal(
            ["raftkv-1", "raftkv-2", "raftkv-3"],
            Directory.GetDirectories(Path.Combine(network.Folder, "data"), "raftkv-*").Select(Path.GetFileName).Order());
        Assert.All(second, static instance => Assert.DoesNotContain("Bootstrapping cluster", instance.Log, StringComparison.Ordinal));
        // The kernel picks 127.0.0.1 as the source of these connections, so only that address with the listening port is wrong.
        Assert.All(
            first.Concat(second), static instance => Assert.DoesNotMatch(@"127\.0\.0\.1:5000\b|force-new-cluster|waits for \.", instance.Log));
    }

    private static Task FollowOneLeaderAsync(HostProcess[] instances) => Until.True(
        () => instances.Count(static instance => instance.Log.Contains("follows leader", StringComparison.Ordinal)) >= 2, "two follow a leader");

    private static TestHost[] Machines(TestNetwork network) => [network.AddHost("node1"), network.AddHost("node2"), network.AddHost("node3")];

    // The second start has the recorded addresses to go by, and another leader may record its own.
    private static async Task FormAndRestartAsync(Deployment deployment, TestHost[] hosts)
    {
        Pod[] pods = await deployment.StartAsync(hosts);
        await pods[0].PutAsync("key", "value");
        await deployment.UntilRecordedAsync(pods);
        await deployment.StopAsync(pods);
        Pod[] restarted = await deployment.StartAsync(hosts);
        Assert.Equal("value", await restarted[2].GetAsync("key"));
        await deployment.UntilRecordedAsync(restarted);
        Assert.All(pods.Concat(restarted), static pod => Assert.DoesNotMatch(@"of member \d+ to (127|172)\.|force-new-cluster", pod.Process.Log));
    }
}

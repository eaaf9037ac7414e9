using RaftKv.Tests.Network;

namespace RaftKv.Cli.Tests.Serve;

/// <summary>Addresses with several names, and names with several addresses.</summary>
[Long]
public sealed class PeerNameTests
{
    [Fact, Slow]
    public async Task A_wildcard_certificate_matches_any_name_of_the_peers_address()
    {
        using TestNetwork network = TestNetwork.Create();
        using CertificateFolder files = new();
        files.Issue("peer", "*.etcd.test");
        TestHost[] hosts = [network.AddHost("a.aaa.test"), network.AddHost("b.aaa.test")];
        foreach (TestHost host in hosts)
            network.SetName($"{host.Name[0]}.etcd.test", host.Address);

        HostProcess[] servers = [.. hosts.Select(host => Start(
            network, host, $"https://{host.Name[0]}.etcd.test:2380", "a=https://a.etcd.test:2380,b=https://b.etcd.test:2380",
            [.. files.ServerFlags.Where(flag => flag.StartsWith("--peer-", StringComparison.Ordinal))]))];

        foreach (HostProcess server in servers)
            await ServesAsync(server);
    }

    [Fact, Slow]
    public async Task The_advertised_name_matches_the_initial_cluster_by_any_of_its_addresses()
    {
        using TestNetwork network = TestNetwork.Create();
        TestHost host = network.AddHost("a.aaa.test");
        network.SetName("a.etcd.test", host.AddressV6, host.Address);

        await ServesAsync(Start(network, host, "http://a.etcd.test:2380", $"a=http://{host.Address}:2380", []));
    }

    private static HostProcess Start(TestNetwork network, TestHost host, string own, string cluster, string[] flags) => host.Start(
        ServerRun.Own[0],
        [
            .. ServerRun.Own[1..], $"--name={host.Name[0]}", $"--data-dir={Path.Combine(network.Folder, host.Name)}", $"--initial-cluster={cluster}",
            $"--listen-peer-urls={new Uri(own).Scheme}://0.0.0.0:2380", $"--initial-advertise-peer-urls={own}", .. flags,
        ]);

    private static async Task ServesAsync(HostProcess server)
    {
        bool Reports(string text) => server.Log.Contains(text, StringComparison.Ordinal);
        await Until.True(
            () => Reports("ready to serve") || Reports("certificate is for") || server.Ended.IsCompleted, "the server serves or refuses");
        Assert.True(Reports("ready to serve"), server.Log);
    }
}

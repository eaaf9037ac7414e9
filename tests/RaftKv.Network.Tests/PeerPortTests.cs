using System.Net.Sockets;

namespace RaftKv.Tests.Network;

/// <summary>Where members listen for each other, and where they look for each other.</summary>
[Long]
public sealed class PeerPortTests
{
    [Fact]
    public async Task A_wildcard_listener_of_one_IP_family_is_reachable_over_the_other_family()
    {
        using TestNetwork network = TestNetwork.Create();
        (TestHost a, TestHost b) = (network.AddHost("a"), network.AddHost("b"));
        (string ofA, string ofB) = ($"http://[{a.AddressV6}]:2380", $"http://{b.Address}:2380");
        HostedServer Start(TestHost host, string listens, string reached) => HostedServer.Start(
            network, host, $"a={ofA},b={ofB}", HostedServer.Present, $"--listen-peer-urls={listens}", $"--initial-advertise-peer-urls={reached}");
        HostedServer[] servers = [Start(a, "http://0.0.0.0:2380", ofA), Start(b, "http://[::]:2380", ofB)];
        foreach (HostedServer server in servers)
            await server.ServesAsync();
    }

    [Fact, Slow]
    public async Task A_member_with_several_URLs_is_reached_at_whichever_one_responds()
    {
        using TestNetwork network = TestNetwork.Create();
        (TestHost a, TestHost b, TestHost nowhere) = (network.AddHost("a"), network.AddHost("b"), network.AddHost("nowhere"));
        network.Partition(nowhere);
        network.SetName("a1", a.Address);
        network.SetName("a2", nowhere.Address);
        string cluster = "a=http://a1:2380,a=http://a2:2381,b=http://b:2380";
        HostedServer.Start(
            network, a, cluster, HostedServer.Present, $"--listen-peer-urls=http://{a.Address}:2380,http://0.0.0.0:2381",
            "--initial-advertise-peer-urls=http://a1:2380,http://a2:2381");
        HostedServer other = HostedServer.Start(network, b, cluster, HostedServer.Present);
        await other.ServesAsync();

        int before = other.Process.Log.AsSpan().Count("cannot send to member");
        network.SetName("a1", nowhere.Address);
        a.Move();
        network.SetName("a2", a.AddressV6);
        await Until.True(() => other.Process.Log.AsSpan().Count("cannot send to member") > before, "the first address is given up");
        await other.ServesAsync();
    }

    [Fact, Slow]
    public async Task Idle_connections_to_the_peer_port_do_not_exhaust_file_descriptors()
    {
        const int Limit = 320;
        using TestNetwork network = TestNetwork.Create();
        TestHost host = network.AddHost("a");
        string[] command = HostedServer.Command(network, host, "a=http://a:2380", HostedServer.Present);
        HostedServer server = new(network, host, [Namespaces.Require("prlimit"), $"--nofile={Limit}", .. command]);
        await server.ServesAsync();
        int Count() => Directory.GetFileSystemEntries($"/proc/{server.Process.Id}/fd").Length;
        int most = Count() + Limit / 8;
        List<Socket> idle = [];
        for (int i = 0; i < Limit; i++)
        {
            idle.Add(await network.ConnectAsync("a", 2380));
            Assert.InRange(Count(), 0, most);
        }
        Assert.True(await server.TryPutAsync("key", [1], Until.WaitLimit));
        idle.ForEach(socket => socket.Dispose());
    }
}

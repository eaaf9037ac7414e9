using RaftKv.Etcd.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>Clients for etcd that others wrote, in other languages.</summary>
public sealed class ForeignClientTests
{
    [Fact, External]
    public async Task The_python_client_puts_reads_watches_locks_and_leases()
    {
        await using TestServer server = await TestServer.StartAsync();
        await ClientScript.RunAsync("python-etcd3.py", $"{server.Port}");
    }

    [Fact, External, Slow]
    public async Task The_Node_client_works_against_a_cluster_of_three_members()
    {
        TestServer[] servers = await TestServer.StartThreeAsync();
        try
        {
            await ClientScript.RunAsync("node-etcd3.js", [.. servers.Select(server => $"127.0.0.1:{server.Port}")]);
        }
        finally
        {
            foreach (TestServer server in servers)
                await server.DisposeAsync();
        }
    }
}

using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Text;

namespace RaftKv.Tests.Peers;

/// <summary>The connections of replicas that found each other: encrypted by their secret, and few for a learner.</summary>
public sealed class ConnectionTests
{
    [Long]
    [Fact]
    public async Task A_shared_secret_enables_TLS_and_can_be_rotated_one_replica_at_a_time()
    {
        const string Old = "correct horse battery staple";
        await using Replicas replicas = new() { Secret = Old };
        await replicas.FoundAsync();
        using (Socket plain = new(SocketType.Stream, ProtocolType.Tcp))
        {
            await plain.ConnectAsync(replicas.AddressOf(1));
            await plain.SendAsync("RKS1"u8.ToArray());
            byte[] output = new byte[1024];
            Assert.Contains("it does not speak TLS", Encoding.UTF8.GetString(output, 0, await plain.ReceiveAsync(output)), StringComparison.Ordinal);
        }
        replicas.Secret = "another secret of the cluster";
        foreach (string? previous in (string?[])[Old, null])
        {
            replicas.PreviousSecret = previous;
            foreach ((int at, string name) in replicas.Names.Index())
            {
                await replicas.StopAsync(name);
                await replicas.StartAsync(name, at + 1);
                await replicas.PutAsync(name, "key", name);
                await replicas.UntilOneClusterAsync();
            }
        }
    }

    // Each connection takes a thread at both ends.
    [Long]
    [Fact]
    public async Task A_learner_connects_only_to_the_leader_and_finds_the_next_leader()
    {
        await using Replicas replicas = new();
        await replicas.FoundAsync();
        await replicas.StartAsync("d", 4);
        await replicas.StartAsync("e", 5);
        await replicas.UntilOneClusterAsync();
        int[] ports = [.. Enumerable.Range(1, 5).Select(location => replicas.AddressOf(location).Port)];
        int Accepted() => IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpConnections()
            .Count(connection => connection.State == TcpState.Established && ports.Contains(connection.LocalEndPoint.Port));

        // The leader and each of the four others also have an urgent connection in both directions. So may two followers, after an election.
        const int Expected = (3 * 2) + (2 * 2) + (4 * 2);
        await Until.True(
            () => Accepted() is >= Expected and <= Expected + 2, "only voters with each other, and learners with the leader, are connected");
        string learner = replicas.Names.First(name => replicas[name].Members.List()
            .Any(member => member.NodeId == replicas[name].Status.NodeId && member.Kind == Node.MemberKind.Learner));
        await replicas.StopAsync(await replicas.LeaderAsync());
        await replicas.PutAsync(learner, "key", "later");
    }
}

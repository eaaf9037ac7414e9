using System.Net;
using System.Net.Sockets;
using RaftKv.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>A client's pool can hold connections on which it has never sent anything.</summary>
public sealed class UnusedConnectionTests
{
    [Fact, Long]
    public async Task A_stopping_server_closes_a_connection_that_has_sent_nothing()
    {
        using TemporaryFolder folder = new();
        Seat seat = new(folder.Path, "a");
        using Socket unused = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await using (ServerRun server = ServerRun.Here(seat.Flags()))
        {
            await server.ServesAsync();
            await unused.ConnectAsync(IPAddress.Loopback, seat.ClientPort);
            // Connections are accepted in order, so the server has the unused one afterwards.
            await seat.PutAsync("key");
        }

        // A running server closes such a connection only after 130 s.
        Assert.True(unused.Poll(TimeSpan.FromMinutes(1), SelectMode.SelectRead));
    }
}

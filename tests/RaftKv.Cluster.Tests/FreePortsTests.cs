using System.Net;
using System.Net.Sockets;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Cluster.Tests;

/// <summary>What <see cref="FreePorts"/> assumes of the operating system.</summary>
public sealed class FreePortsTests
{
    [Fact]
    public void A_reserved_port_cannot_be_reserved_again_but_accepts_a_listener()
    {
        int port = FreePorts.ReserveBlock();
        using TcpListener listener = new(IPAddress.Loopback, port);

        Assert.Null(FreePorts.TryReserve(port));
        listener.Start();
    }
}

using System.Net;
using System.Net.Sockets;

namespace RaftKv.Node.Transport;

/// <summary>Makes Windows report a closed loopback port immediately. By default, it sends the SYN again for two seconds.</summary>
/// <remarks>Connections to other machines keep their retransmissions, because a network can lose the SYN.</remarks>
internal static class LoopbackConnectTuning
{
    private const int SioTcpInitialRto = unchecked((int)0x98000011);

    // TCP_INITIAL_RTO_PARAMETERS: TCP_INITIAL_RTO_UNSPECIFIED_RTT (two bytes), TCP_INITIAL_RTO_NO_SYN_RETRANSMISSIONS, and padding.
    private static readonly byte[] NoRetransmissions = [0xFF, 0xFF, 0xFE, 0];

    /// <summary>Call this before the socket connects to the address.</summary>
    public static void Apply(Socket socket, EndPoint address)
    {
        // Earlier versions do not know the value for no retransmissions.
        if (!OperatingSystem.IsWindowsVersionAtLeast(10, 0, 16299) || !IsLoopback(address))
            return;
        try
        {
            socket.IOControl(SioTcpInitialRto, NoRetransmissions, null);
        }
        catch (SocketException)
        {
            // The network provider lacks the option. The socket still works, and only reports a refusal later.
        }
    }

    private static bool IsLoopback(EndPoint address) => address is IPEndPoint ip
        ? IPAddress.IsLoopback(ip.Address)
        : address is DnsEndPoint name && name.Host.Equals("localhost", StringComparison.OrdinalIgnoreCase);
}

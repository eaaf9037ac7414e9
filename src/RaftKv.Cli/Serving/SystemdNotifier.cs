using System.Net.Sockets;
using System.Text;

namespace RaftKv.Cli;

/// <summary>Reports the service's state to systemd (<c>Type=notify</c>). Does nothing if <c>NOTIFY_SOCKET</c> is not set.</summary>
internal static class SystemdNotifier
{
    public static void Send(string state)
    {
        if (Environment.GetEnvironmentVariable("NOTIFY_SOCKET") is not { Length: > 0 } path)
            return;
        try
        {
            using Socket socket = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
            // A leading @ denotes the abstract namespace, whose addresses begin with a zero byte.
            socket.Connect(new UnixDomainSocketEndPoint(path[0] == '@' ? "\0" + path[1..] : path));
            socket.Send(Encoding.UTF8.GetBytes(state));
        }
        catch (SocketException)
        {
            // Without the notification, systemd's own timeout applies.
        }
    }
}

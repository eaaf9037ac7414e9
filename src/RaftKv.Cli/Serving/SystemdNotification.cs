using System.Net.Sockets;
using System.Text;

namespace RaftKv.Cli;

/// <summary>Tells systemd how the service is (units with <c>Type=notify</c>). Does nothing where nobody listens.</summary>
internal static class SystemdNotification
{
    public static void Send(string state)
    {
        if (Environment.GetEnvironmentVariable("NOTIFY_SOCKET") is not { Length: > 0 } path)
            return;
        try
        {
            using Socket socket = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
            // An address in the abstract namespace is written with an @ for its first byte.
            socket.Connect(new UnixDomainSocketEndPoint(path[0] == '@' ? "\0" + path[1..] : path));
            socket.Send(Encoding.UTF8.GetBytes(state));
        }
        catch (SocketException)
        {
            // systemd decides by its own time limit.
        }
    }
}

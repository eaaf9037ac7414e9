using System.Net;
using System.Net.Sockets;

namespace RaftKv.Tests.Support;

/// <summary>A port on 127.0.0.1 that drops attempts to connect, as a firewall does: Linux does so while a listener's queue is full.</summary>
internal sealed class DeafPort : IDisposable
{
    private readonly Socket _listener = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly Socket _waiting = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);

    public DeafPort()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Other systems refuse what a listener has no room for.");
        _listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        _listener.Listen(0);
        Address = (IPEndPoint)_listener.LocalEndPoint!;
        _waiting.Connect(Address);
    }

    public IPEndPoint Address { get; }

    public void Dispose()
    {
        _waiting.Dispose();
        _listener.Dispose();
    }
}

using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Transport;

namespace RaftKv.Tests.Support;

/// <summary>Connects members over loopback sockets, and can reset and reject all connections of one member. A member's port is its ID.</summary>
internal sealed class Firewall : IDisposable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<int, Socket> _listeners = [];
    private readonly List<(int From, int To, Socket Socket)> _open = [];
    private int _rejected;

    public IConnectionProvider Attach(int member)
    {
        Socket listener = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen();
        _listeners.Add(member, listener);
        return new Port(this, member);
    }

    /// <summary>Resets a member's connections in both directions, and refuses new ones until <see cref="Allow"/> if that is requested.</summary>
    public void Reset(int member, bool rejects)
    {
        lock (_lock)
        {
            _rejected = rejects ? member : 0;
            foreach ((int from, int to, Socket socket) in _open)
            {
                if (from == member || to == member)
                    socket.Close(timeout: 0);
            }
            _open.RemoveAll(static open => open.Socket.SafeHandle.IsClosed);
        }
    }

    public void Allow()
    {
        lock (_lock)
            _rejected = 0;
    }

    public void Dispose()
    {
        foreach (Socket listener in _listeners.Values)
            listener.Dispose();
    }

    private MemberConnection Dial(int from, int to)
    {
        lock (_lock)
        {
            if (_rejected == from || _rejected == to)
                throw new SocketException((int)SocketError.ConnectionRefused);
            Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            socket.Connect(_listeners[to].LocalEndPoint!);
            _open.Add((from, to, socket));
            return Over(socket);
        }
    }

    private static MemberConnection Over(Socket socket)
    {
        socket.NoDelay = true;
        return new MemberConnection(new NetworkStream(socket, ownsSocket: true));
    }

    private sealed class Port(Firewall firewall, int member) : IConnectionProvider
    {
        public ValueTask<MemberConnection> DialAsync(EndPoint address, CancellationToken cancellationToken) =>
            new(firewall.Dial(member, ((DnsEndPoint)address).Port));

        public async ValueTask<MemberConnection> AcceptAsync(CancellationToken cancellationToken) =>
            Over(await firewall._listeners[member].AcceptAsync(cancellationToken));
    }
}

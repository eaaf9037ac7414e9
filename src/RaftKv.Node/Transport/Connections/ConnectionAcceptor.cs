using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Accepts connections and admits a peer after a valid handshake. Any other connection is rejected with one log line, and does not affect the rest of
/// the node.
/// </summary>
internal sealed class ConnectionAcceptor(
    TcpTransportOptions options, WorkerPool threads, ITransportReceiver receiver, IConnectionServer server, DuplicateMemberCheck twins,
    Func<NodeId, bool> isPeer)
{
    /// <summary>How many connections may wait to be accepted.</summary>
    public const int Backlog = 512;

    private const string Removed = "it is no longer a member";

    private static readonly TimeSpan AcceptPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(0.5);

    private readonly WireFormat _handshake = WireFormat.OfHandshake(options.ClusterId);
    private readonly TlsHandshake _tls = new(options);
    private readonly SecretHandshake _secret = new(options);
    private readonly Lock _lock = new();

    // Connections that have not completed the handshake, oldest first. Beyond HalfOpenMax the oldest is closed, so a flood of them cannot keep a
    // member out.
    private readonly LinkedList<Connection> _halfOpen = [];

    // A peer's new message connection closes its old one, which would otherwise stay open forever after the peer's machine has crashed. The snapshot
    // server limits the number of snapshot connections.
    private readonly List<(NodeId Peer, ConnectionPurpose Purpose, Connection Connection)> _established = [];

    /// <summary>Accepts connections until the transport stops. Each connection gets a thread.</summary>
    public void Run(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                if (options.Connections is { } provider)
                {
                    Connection given = ProvidedConnections.Accept(provider, stopping);
                    Admit(given, given.Own ?? new IPEndPoint(IPAddress.Any, 0), stopping);
                    continue;
                }
                // Closing a socket does not interrupt an accept on every system, so wait with a timeout.
                List<Socket> ready = [.. options.Listeners];
                Socket.Select(ready, null, null, LookInterval);
                foreach (Socket listener in ready)
                    Accept(listener, stopping);
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException or IOException or OperationCanceledException)
            {
                if (stopping.IsCancellationRequested || e is ObjectDisposedException)
                    return;
                // Either one connection failed before it was accepted, or the process is out of file descriptors. In the second case, retrying
                // without a pause would spin.
                options.Journal.AcceptFailed(e.Message);
                Pause.For(AcceptPause, options.Clock, stopping);
            }
        }
    }

    /// <summary>Closes the connections of nodes that are no longer peers, or that turn out to belong to another cluster.</summary>
    public void CloseStrangers()
    {
        lock (_lock)
        {
            foreach ((NodeId peer, _, Connection connection) in _established)
            {
                if (!isPeer(peer))
                    connection.Close(Removed);
                else if (options.Register?.Judge(peer, connection.PeerStatement) is { } foreign)
                    connection.Close(foreign);
            }
        }
    }

    /// <summary>
    /// Called when a peer is reachable again. If its build has no keepalive, its own connection may wait minutes for the kernel's next
    /// retransmission. Closing that connection makes the peer reconnect now.
    /// </summary>
    public void CloseSilent(NodeId peer)
    {
        lock (_lock)
        {
            foreach ((NodeId from, ConnectionPurpose purpose, Connection connection) in _established)
            {
                if (from == peer && purpose == ConnectionPurpose.Messages && connection.Silence >= options.SilenceTimeout / 2)
                    connection.Close("it was idle while the member was unreachable");
            }
        }
    }

    private void Accept(Socket listener, CancellationToken stopping)
    {
        Socket? socket = null;
        try
        {
            socket = listener.Accept();
            Admit(Connection.Over(socket, options.Port), listener.LocalEndPoint!, stopping);
        }
        catch (ArgumentException e) when (e.ParamName == "socketAddress")
        {
            // On macOS and under Wine, a connection that was reset before it was accepted has no address (dotnet/runtime#121848).
            socket?.Dispose();
        }
        catch
        {
            socket?.Dispose();
            throw;
        }
    }

    // Counts the connection as half open before it gets a thread. Otherwise a flood could use any number of descriptors while the threads start.
    private void Admit(Connection connection, EndPoint listener, CancellationToken stopping)
    {
        LinkedListNode<Connection> place = AddHalfOpen(connection);
        threads.Add(() => Serve(place, listener, stopping));
    }

    private void Serve(LinkedListNode<Connection> place, EndPoint listener, CancellationToken stopping)
    {
        Connection connection = place.Value;
        string remote = connection.Remote?.ToString() ?? "an unknown address";
        string refused;
        try
        {
            using CancellationTokenRegistration end =
                stopping.UnsafeRegister(static ended => ((Connection)ended!).Close("this member is stopping"), connection);
            refused = Serve(connection, ReadHello(place, listener), remote, stopping);
        }
        catch (Exception e)
        {
            // Usually a network or peer failure. A bug ends only this connection, not the process.
            refused = connection.CloseReason ?? e.Message;
        }
        try
        {
            if (stopping.IsCancellationRequested || refused.Length == 0)
                return;
            options.Journal.ConnectionRefused(remote, refused);
            receiver.ConnectionRefused();
        }
        finally
        {
            Close(connection);
        }
    }

    // A refused connection counts as half open while it lingers, so that the number of refused connections is bounded too.
    private void Close(Connection connection)
    {
        if (connection.HasRefused)
        {
            LinkedListNode<Connection> place = AddHalfOpen(connection);
            connection.Linger();
            RemoveHalfOpen(place);
        }

        connection.Dispose();
    }

    // Returns why the connection was rejected, or an empty string if it ended normally.
    private string Serve(Connection connection, (Handshake?, Refusal?) heard, string remote, CancellationToken stopping)
    {
        (Handshake? hello, Refusal? refused) = heard;
        if (connection.HasPlainProof && hello?.Purpose != ConnectionPurpose.Operator)
            options.LegacyProofPolicy.EarlierMemberSeen();
        string? misnamed = hello is null
            ? null
            : TlsHandshake.JudgeNames(connection, options, hello.Purpose == ConnectionPurpose.Operator ? NodeId.None : hello.From);
        refused ??= Refusal.Of(misnamed) ?? HelloReader.Judge(hello!, options, isPeer);
        refused ??= twins.Judge(hello!, remote, stopping);
        if (connection.CanSend)
            Answer(connection, hello, refused);
        if (hello is not null && misnamed is null && HelloReader.KnocksFrom(hello, options, isPeer) is { } address)
            receiver.Knocked(hello.From, address);
        // With Peers, a joining replica is normally rejected at first, so that is not logged. If it stays rejected, it logs that itself.
        if (refused is not null)
            return options.Discovery is not null && refused.Code == RefusalCode.NotAPeer ? "" : refused.Text;
        NodeId peer = hello!.From;
        if (hello.Purpose == ConnectionPurpose.Presence)
        {
            twins.Listen(connection, hello);
            return "";
        }
        // These dialers may not be members, so their connections are not tracked as established.
        if (hello.Purpose is ConnectionPurpose.Membership or ConnectionPurpose.Discovery or ConnectionPurpose.Operator)
            return server.Serve(connection, hello.Purpose, peer, remote, stopping);
        Establish(peer, hello.Purpose, connection);
        try
        {
            return server.Serve(connection, hello.Purpose, peer, remote, stopping);
        }
        finally
        {
            lock (_lock)
                _established.RemoveAll(other => other.Connection == connection);
        }
    }

    private (Handshake? Hello, Refusal? Refused) ReadHello(LinkedListNode<Connection> place, EndPoint listener)
    {
        Connection connection = place.Value;
        try
        {
            using Deadline patience = new(options.Clock, connection, options.HandshakeTimeout, "it did not complete the handshake in time");
            patience.Start();
            if (_tls.Accept(connection, listener) is { } insecure)
                return (null, insecure);
            if (_secret.Accept(connection) is { } refused)
                return (null, refused);
            return HelloReader.Read(connection, _handshake);
        }
        finally
        {
            RemoveHalfOpen(place);
        }
    }

    private void RemoveHalfOpen(LinkedListNode<Connection> place)
    {
        lock (_lock)
        {
            if (place.List is not null)
                _halfOpen.Remove(place);
        }
    }

    private void Answer(Connection connection, Handshake? hello, Refusal? refused)
    {
        // Respond in the other cluster's frame format, so that the dialer can read it. An empty member of that cluster then does not bootstrap,
        // because this member may be that cluster's survivor, recovered under a new name.
        if (refused?.Code == RefusalCode.WrongCluster && options.Register?.Holding is { } holding
            && HelloReader.FormatOfForeignPeer(connection, _handshake, options.Self) is { } theirs)
        {
            Refusal.Send(connection, theirs, $"{refused.Text}: {holding}", RefusalCode.HasCluster);
            return;
        }
        if (refused is not null)
        {
            Refusal.Send(connection, _handshake, refused.Text, refused.Code);
            return;
        }
        Welcome welcome = new(
            Math.Min(hello!.VersionMax, WireFormat.VersionMax), (byte)(hello.Features & options.Features), options.Formats,
            options.Register?.StatementTo(hello.From));
        connection.PeerStatement = hello.Statement;
        connection.PeerHasLeaseReads = (hello.Features & WireFormat.LeaseReads) != 0;
        connection.Format = _handshake with { Version = welcome.Version, Features = welcome.Features };
        FrameBuffer answer = new(_handshake);
        answer.Add(FrameKind.Welcome, welcome.Encode());
        connection.Send(answer.Written.Span);
    }

    private LinkedListNode<Connection> AddHalfOpen(Connection connection)
    {
        lock (_lock)
        {
            if (_halfOpen.Count >= options.HalfOpenMax)
            {
                _halfOpen.First!.Value.Close("it had not completed the handshake, and too many connections were pending");
                _halfOpen.RemoveFirst();
            }
            return _halfOpen.AddLast(connection);
        }
    }

    private void Establish(NodeId peer, ConnectionPurpose purpose, Connection connection)
    {
        lock (_lock)
        {
            foreach ((NodeId Peer, ConnectionPurpose Purpose, Connection Connection) other in _established)
            {
                if (other.Peer == peer && other.Purpose == purpose && purpose == ConnectionPurpose.Messages)
                    other.Connection.Close("it reconnected");
            }
            _established.Add((peer, purpose, connection));
            // The peer may have been removed since it was checked.
            if (!isPeer(peer))
                connection.Close(Removed);
        }
    }
}

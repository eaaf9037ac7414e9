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
    TcpTransportOptions options, WorkerPool threads, ITransportReceiver receiver, IInboundConnectionHandler server,
    DuplicateMemberDetector duplicateCheck,
    Func<NodeId, bool> isPeer)
{
    /// <summary>How many connections may wait to be accepted.</summary>
    public const int Backlog = 512;

    private const string RemovedReason = "it is no longer a member";

    private static readonly TimeSpan AcceptRetryDelay = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(0.5);

    private readonly WireFormat _handshakeFormat = WireFormat.ForHandshake(options.ClusterId);
    private readonly TlsHandshake _tls = new(options);
    private readonly SharedSecretHandshake _secretHandshake = new(options);
    private readonly Lock _lock = new();

    // Connections that have not completed the handshake, oldest first. Beyond HalfOpenMax the oldest is closed, so a flood of them cannot keep a
    // member out.
    private readonly LinkedList<PeerConnection> _halfOpen = [];

    // A peer's new message connection closes its old one, which would otherwise stay open forever after the peer's machine has crashed. The snapshot
    // server limits the number of snapshot connections.
    private readonly List<(NodeId Peer, ConnectionPurpose Purpose, PeerConnection Connection)> _established = [];

    /// <summary>Accepts connections until the transport stops. Each connection gets a thread.</summary>
    public void Run(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                if (options.ConnectionProvider is { } provider)
                {
                    PeerConnection provided = ConnectionProviderAdapter.Accept(provider, stopping);
                    StartHandshake(provided, provided.LocalAddress ?? new IPEndPoint(IPAddress.Any, 0), stopping);
                    continue;
                }
                // Closing a socket does not interrupt an accept on every system, so wait with a timeout.
                List<Socket> ready = [.. options.Listeners];
                Socket.Select(ready, null, null, PollInterval);
                foreach (Socket listener in ready)
                    Accept(listener, stopping);
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException or IOException or OperationCanceledException)
            {
                if (stopping.IsCancellationRequested || e is ObjectDisposedException)
                    return;
                // Either one connection failed before it was accepted, or the process is out of file descriptors. In the second case, retrying
                // without a pause would spin.
                options.ConnectionLog.AcceptFailed(e.Message);
                InterruptibleDelay.Wait(AcceptRetryDelay, options.Clock, stopping);
            }
        }
    }

    /// <summary>Closes the connections of nodes that are no longer peers, or that turn out to belong to another cluster.</summary>
    public void CloseNonPeers()
    {
        lock (_lock)
        {
            foreach ((NodeId peer, _, PeerConnection connection) in _established)
            {
                if (!isPeer(peer))
                    connection.Close(RemovedReason);
                else if (options.IdentityTracker?.FindClusterMismatch(peer, connection.PeerIdentity) is { } mismatch)
                    connection.Close(mismatch);
            }
        }
    }

    /// <summary>
    /// Called when a peer is reachable again. If its build has no keepalive, its own connection may wait minutes for the kernel's next
    /// retransmission. Closing that connection makes the peer reconnect now.
    /// </summary>
    public void CloseIdle(NodeId peer)
    {
        lock (_lock)
        {
            foreach ((NodeId from, ConnectionPurpose purpose, PeerConnection connection) in _established)
            {
                if (from == peer && purpose == ConnectionPurpose.Messages && connection.IdleTime >= options.SilenceTimeout / 2)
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
            StartHandshake(PeerConnection.FromSocket(socket, options.Port), listener.LocalEndPoint!, stopping);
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
    private void StartHandshake(PeerConnection connection, EndPoint listener, CancellationToken stopping)
    {
        LinkedListNode<PeerConnection> entry = AddHalfOpen(connection);
        threads.Add(() => Serve(entry, listener, stopping));
    }

    private void Serve(LinkedListNode<PeerConnection> entry, EndPoint listener, CancellationToken stopping)
    {
        PeerConnection connection = entry.Value;
        string remote = connection.Remote?.ToString() ?? "an unknown address";
        string refusal;
        try
        {
            using CancellationTokenRegistration cancelRegistration =
                stopping.UnsafeRegister(static state => ((PeerConnection)state!).Close("this member is stopping"), connection);
            refusal = Serve(connection, ReadHello(entry, listener), remote, stopping);
        }
        catch (Exception e)
        {
            // Usually a network or peer failure. A bug ends only this connection, not the process.
            refusal = connection.CloseReason ?? e.Message;
        }
        try
        {
            if (stopping.IsCancellationRequested || refusal.Length == 0)
                return;
            options.ConnectionLog.ConnectionRefused(remote, refusal);
            receiver.ConnectionRefused();
        }
        finally
        {
            Close(connection);
        }
    }

    // A refused connection counts as half open while it lingers, so that the number of refused connections is bounded too.
    private void Close(PeerConnection connection)
    {
        if (connection.HasSentRefusal)
        {
            LinkedListNode<PeerConnection> entry = AddHalfOpen(connection);
            connection.Linger();
            RemoveHalfOpen(entry);
        }

        connection.Dispose();
    }

    // Returns why the connection was rejected, or an empty string if it ended normally.
    private string Serve(PeerConnection connection, (HandshakeRequest?, HandshakeRefusal?) received, string remote, CancellationToken stopping)
    {
        (HandshakeRequest? hello, HandshakeRefusal? refusal) = received;
        if (connection.UsedLegacySecretProof && hello?.Purpose != ConnectionPurpose.Operator)
            options.LegacyAuthentication.OnLegacyMemberSeen();
        string? nameError = hello is null
            ? null
            : TlsHandshake.ValidateCertificateUris(connection, options, hello.Purpose == ConnectionPurpose.Operator ? NodeId.None : hello.From);
        refusal ??= HandshakeRefusal.Of(nameError) ?? HelloReader.Validate(hello!, options, isPeer);
        refusal ??= duplicateCheck.Check(hello!, remote, stopping);
        if (connection.CanSend)
            Respond(connection, hello, refusal);
        if (hello is not null && nameError is null && HelloReader.AddressOfUnknownPeer(hello, options, isPeer) is { } address)
            receiver.Knocked(hello.From, address);
        // With Peers, a joining replica is normally rejected at first, so that is not logged. If it stays rejected, it logs that itself.
        if (refusal is not null)
            return options.DiscoveryHandler is not null && refusal.Code == RefusalCode.NotAPeer ? "" : refusal.Text;
        NodeId peer = hello!.From;
        if (hello.Purpose == ConnectionPurpose.Presence)
        {
            duplicateCheck.AwaitDuplicateReport(connection, hello);
            return "";
        }
        // These dialers may not be members, so their connections are not tracked as established.
        if (hello.Purpose is ConnectionPurpose.Membership or ConnectionPurpose.Discovery or ConnectionPurpose.Operator)
            return server.Serve(connection, hello.Purpose, peer, remote, stopping);
        RegisterEstablished(peer, hello.Purpose, connection);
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

    private (HandshakeRequest? Hello, HandshakeRefusal? Refused) ReadHello(LinkedListNode<PeerConnection> entry, EndPoint listener)
    {
        PeerConnection connection = entry.Value;
        try
        {
            using ConnectionDeadline deadline = new(options.Clock, connection, options.HandshakeTimeout, "it did not complete the handshake in time");
            deadline.Start();
            if (_tls.Accept(connection, listener) is { } tlsRefusal)
                return (null, tlsRefusal);
            if (_secretHandshake.Accept(connection) is { } refusal)
                return (null, refusal);
            return HelloReader.Read(connection, _handshakeFormat);
        }
        finally
        {
            RemoveHalfOpen(entry);
        }
    }

    private void RemoveHalfOpen(LinkedListNode<PeerConnection> entry)
    {
        lock (_lock)
        {
            if (entry.List is not null)
                _halfOpen.Remove(entry);
        }
    }

    private void Respond(PeerConnection connection, HandshakeRequest? hello, HandshakeRefusal? refusal)
    {
        // Respond in the other cluster's frame format, so that the dialer can read it. An empty member of that cluster then does not bootstrap,
        // because this member may be that cluster's survivor, recovered under a new name.
        if (refusal?.Code == RefusalCode.WrongCluster && options.IdentityTracker?.ExistingClusterMessage is { } existingClusterMessage
            && HelloReader.FormatOfForeignPeer(connection, _handshakeFormat, options.Self) is { } peerFormat)
        {
            HandshakeRefusal.Send(connection, peerFormat, $"{refusal.Text}: {existingClusterMessage}", RefusalCode.HasCluster);
            return;
        }
        if (refusal is not null)
        {
            HandshakeRefusal.Send(connection, _handshakeFormat, refusal.Text, refusal.Code);
            return;
        }
        HandshakeResponse welcome = new(
            Math.Min(hello!.VersionMax, WireFormat.VersionMax), (byte)(hello.Features & options.Features), options.Formats,
            options.IdentityTracker?.IdentityInfoFor(hello.From));
        connection.PeerIdentity = hello.IdentityInfo;
        connection.PeerHasLeaseReads = (hello.Features & WireFormat.LeaseReadsFlag) != 0;
        connection.Format = _handshakeFormat with { Version = welcome.Version, Features = welcome.Features };
        FrameBuffer response = new(_handshakeFormat);
        response.Add(FrameKind.Welcome, welcome.Encode());
        connection.Send(response.Written.Span);
    }

    private LinkedListNode<PeerConnection> AddHalfOpen(PeerConnection connection)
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

    private void RegisterEstablished(NodeId peer, ConnectionPurpose purpose, PeerConnection connection)
    {
        lock (_lock)
        {
            foreach ((NodeId Peer, ConnectionPurpose Purpose, PeerConnection Connection) other in _established)
            {
                if (other.Peer == peer && other.Purpose == purpose && purpose == ConnectionPurpose.Messages)
                    other.Connection.Close("it reconnected");
            }
            _established.Add((peer, purpose, connection));
            // The peer may have been removed since it was checked.
            if (!isPeer(peer))
                connection.Close(RemovedReason);
        }
    }
}

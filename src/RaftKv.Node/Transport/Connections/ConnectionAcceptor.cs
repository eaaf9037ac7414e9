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
    TcpTransportOptions options, WorkerPool workerPool, ITransportReceiver receiver, IInboundConnectionHandler connectionHandler,
    DuplicateMemberDetector duplicateDetector,
    Func<NodeId, bool> isPeer)
{
    /// <summary>How many connections may wait to be accepted.</summary>
    public const int ListenBacklog = 512;

    private const string MemberRemovedCloseReason = "it is no longer a member";

    private static readonly TimeSpan AcceptRetryDelay = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(0.5);

    private readonly WireFormat _handshakeFormat = WireFormat.ForHandshake(options.ClusterId);
    private readonly TlsHandshake _tlsHandshake = new(options);
    private readonly SharedSecretHandshake _secretHandshake = new(options);
    private readonly Lock _lock = new();

    // Connections that have not completed the handshake, oldest first. Beyond HalfOpenMax the oldest is closed, so a flood of them cannot keep a
    // member out.
    private readonly LinkedList<PeerConnection> _handshakingConnections = [];

    // A peer's new message connection closes its old one, which would otherwise stay open forever after the peer's machine has crashed. The snapshot
    // server limits the number of snapshot connections.
    private readonly List<(NodeId Peer, ConnectionPurpose Purpose, PeerConnection Connection)> _establishedConnections = [];

    /// <summary>Accepts connections until the transport stops. Each connection gets a thread.</summary>
    public void RunAcceptLoop(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                if (options.ConnectionProvider is { } provider)
                {
                    PeerConnection providedConnection = ConnectionProviderAdapter.Accept(provider, stopping);
                    StartHandshake(providedConnection, providedConnection.LocalAddress ?? new IPEndPoint(IPAddress.Any, 0), stopping);
                    continue;
                }
                // Closing a socket does not interrupt an accept on every system, so wait with a timeout.
                List<Socket> readyListeners = [.. options.Listeners];
                Socket.Select(readyListeners, null, null, PollInterval);
                foreach (Socket listener in readyListeners)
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
    public void CloseNonPeerConnections()
    {
        lock (_lock)
        {
            foreach ((NodeId peer, _, PeerConnection connection) in _establishedConnections)
            {
                if (!isPeer(peer))
                    connection.Close(MemberRemovedCloseReason);
                else if (options.IdentityTracker?.FindClusterMismatch(peer, connection.PeerIdentity) is { } mismatch)
                    connection.Close(mismatch);
            }
        }
    }

    private void Accept(Socket listener, CancellationToken stopping)
    {
        Socket? socket = null;
        try
        {
            socket = listener.Accept();
            StartHandshake(PeerConnection.FromSocket(socket, options.ListenPort), listener.LocalEndPoint!, stopping);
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
    private void StartHandshake(PeerConnection connection, EndPoint listenAddress, CancellationToken stopping)
    {
        LinkedListNode<PeerConnection> handshakingEntry = AddHandshakingConnection(connection);
        workerPool.Enqueue(() => Serve(handshakingEntry, listenAddress, stopping));
    }

    private void Serve(LinkedListNode<PeerConnection> handshakingEntry, EndPoint listenAddress, CancellationToken stopping)
    {
        PeerConnection connection = handshakingEntry.Value;
        string remoteAddress = connection.RemoteAddress?.ToString() ?? "an unknown address";
        string refusal;
        bool hasPeerLeft = false;
        try
        {
            using CancellationTokenRegistration cancelRegistration =
                stopping.UnsafeRegister(static state => ((PeerConnection)state!).Close("this member is stopping"), connection);
            refusal = Serve(connection, ReadHello(handshakingEntry, listenAddress), remoteAddress, stopping);
        }
        catch (Exception e)
        {
            // Usually a network or peer failure. A bug ends only this connection, not the process.
            refusal = connection.CloseReason ?? e.Message;
            hasPeerLeft = connection.CloseReason is null && e.GetBaseException() is IOException
                or SocketException { SocketErrorCode: SocketError.ConnectionReset or SocketError.ConnectionAborted or SocketError.Shutdown };
        }
        try
        {
            if (stopping.IsCancellationRequested || refusal.Length == 0)
                return;
            // A process that exits resets its connections, so that is no reason to warn.
            if (hasPeerLeft || refusal == MemberRemovedCloseReason)
                options.ConnectionLog.ConnectionEnded(remoteAddress, refusal);
            else
                options.ConnectionLog.ConnectionRefused(remoteAddress, refusal);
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
            LinkedListNode<PeerConnection> handshakingEntry = AddHandshakingConnection(connection);
            connection.LingerBeforeClose();
            RemoveHandshakingConnection(handshakingEntry);
        }

        connection.Dispose();
    }

    // Returns why the connection was rejected, or an empty string if it ended normally.
    private string Serve(
        PeerConnection connection, (HandshakeRequest?, HandshakeRefusal?) helloResult, string remoteAddress, CancellationToken stopping)
    {
        (HandshakeRequest? hello, HandshakeRefusal? refusal) = helloResult;
        string? certificateUriError = hello is null
            ? null
            : TlsHandshake.ValidateCertificateUris(connection, options, hello.Purpose == ConnectionPurpose.Operator ? NodeId.None : hello.From);
        refusal ??= HandshakeRefusal.Of(certificateUriError) ?? HandshakeRequestReader.Validate(hello!, options, isPeer);
        refusal ??= duplicateDetector.RefuseIfDuplicate(hello!, remoteAddress, stopping);
        // Before the response, so that the dialer is a peer by the time it retries.
        if (hello is not null && certificateUriError is null && HandshakeRequestReader.AddressOfUnknownPeer(hello, options, isPeer) is { } address)
            receiver.Knocked(hello.From, address);
        if (connection.CanSend)
            RespondToHello(connection, hello, refusal);
        // In every join, a node is rejected until the other side has learned of it. With Peers that takes a while, and the dialer logs if it lasts.
        if (refusal?.Code == HandshakeRefusalCode.NotAPeer && (options.DiscoveryHandler is not null || isPeer(hello!.From)))
            return "";
        if (refusal is not null)
            return refusal.TextWithAdvice;
        NodeId peer = hello!.From;
        if (hello.Purpose == ConnectionPurpose.Presence)
        {
            duplicateDetector.WaitForDuplicateReport(connection, hello);
            return "";
        }
        // These dialers may not be members, so their connections are not tracked as established.
        if (hello.Purpose is ConnectionPurpose.Membership or ConnectionPurpose.Discovery or ConnectionPurpose.Operator)
            return connectionHandler.Serve(connection, hello.Purpose, peer, remoteAddress, stopping);
        options.IdentityTracker?.RecordOriginsDigest(peer, hello.IdentityInfo);
        TrackEstablishedConnection(peer, hello.Purpose, connection);
        try
        {
            return connectionHandler.Serve(connection, hello.Purpose, peer, remoteAddress, stopping);
        }
        finally
        {
            lock (_lock)
            {
                _establishedConnections.RemoveAll(other => other.Connection == connection);
                // An urgent connection has no timeout of its own.
                if (!_establishedConnections.Exists(other => other.Peer == peer && other.Purpose == ConnectionPurpose.Messages))
                    CloseConnections(peer, ConnectionPurpose.UrgentMessages, "its main connection has ended");
            }
        }
    }

    private (HandshakeRequest? Hello, HandshakeRefusal? Refused) ReadHello(LinkedListNode<PeerConnection> handshakingEntry, EndPoint listenAddress)
    {
        PeerConnection connection = handshakingEntry.Value;
        try
        {
            using ConnectionDeadlineTimer deadline = new(
                options.Clock, connection, options.HandshakeTimeout, "it did not complete the handshake in time");
            deadline.Start();
            if (_tlsHandshake.SecureInbound(connection, listenAddress) is { } tlsRefusal)
                return (null, tlsRefusal);
            if (_secretHandshake.AuthenticateAsAcceptor(connection) is { } refusal)
                return (null, refusal);
            return HandshakeRequestReader.Read(connection, _handshakeFormat);
        }
        finally
        {
            RemoveHandshakingConnection(handshakingEntry);
        }
    }

    private void RemoveHandshakingConnection(LinkedListNode<PeerConnection> handshakingEntry)
    {
        lock (_lock)
        {
            if (handshakingEntry.List is not null)
                _handshakingConnections.Remove(handshakingEntry);
        }
    }

    private void RespondToHello(PeerConnection connection, HandshakeRequest? hello, HandshakeRefusal? refusal)
    {
        // Respond in the other cluster's frame format, so that the dialer can read it. An empty member of that cluster then does not bootstrap,
        // because this member may be that cluster's survivor, recovered under a new name.
        if (refusal?.Code == HandshakeRefusalCode.WrongCluster && options.IdentityTracker?.ExistingClusterMessage is { } existingClusterMessage
            && HandshakeRequestReader.WireFormatOfOtherCluster(connection, _handshakeFormat, options.Self) is { } peerFormat)
        {
            HandshakeRefusal.Send(connection, peerFormat, $"{refusal.Text}: {existingClusterMessage}", HandshakeRefusalCode.HasCluster);
            return;
        }
        if (refusal is not null)
        {
            HandshakeRefusal.Send(connection, _handshakeFormat, refusal.Text, refusal.Code);
            return;
        }
        int features = (hello!.FeatureFlags & WireFormat.SupportedFeatures) | (options.UrgentReceiver is null ? 0 : WireFormat.UrgentConnectionFlag);
        HandshakeResponse handshakeResponse = new(
            Math.Min(hello.WireVersionMax, WireFormat.VersionMax), (byte)features, options.Formats,
            options.IdentityTracker?.GetOwnIdentityToSend(hello.From));
        connection.PeerIdentity = hello.IdentityInfo;
        connection.PeerHasLeaseReads = (hello.FeatureFlags & WireFormat.LeaseReadsFlag) != 0;
        connection.Format = _handshakeFormat with { Version = handshakeResponse.WireVersion, FeatureFlags = handshakeResponse.FeatureFlags };
        OutgoingFrameBuffer response = new(_handshakeFormat);
        response.AddFrame(FrameKind.Welcome, handshakeResponse.Encode());
        connection.Send(response.WrittenMemory.Span);
    }

    private LinkedListNode<PeerConnection> AddHandshakingConnection(PeerConnection connection)
    {
        lock (_lock)
        {
            if (_handshakingConnections.Count >= options.HalfOpenMax)
            {
                _handshakingConnections.First!.Value.Close("it had not completed the handshake, and too many connections were pending");
                _handshakingConnections.RemoveFirst();
            }
            return _handshakingConnections.AddLast(connection);
        }
    }

    private void TrackEstablishedConnection(NodeId peer, ConnectionPurpose purpose, PeerConnection connection)
    {
        lock (_lock)
        {
            if (purpose == ConnectionPurpose.Messages)
                CloseConnections(peer, purpose, "it reconnected");
            if (purpose is ConnectionPurpose.Messages or ConnectionPurpose.UrgentMessages)
                CloseConnections(peer, ConnectionPurpose.UrgentMessages, "it reconnected");
            _establishedConnections.Add((peer, purpose, connection));
            // The peer may have been removed since it was checked.
            if (!isPeer(peer))
                connection.Close(MemberRemovedCloseReason);
        }
    }

    private void CloseConnections(NodeId peer, ConnectionPurpose purpose, string reason)
    {
        foreach ((NodeId Peer, ConnectionPurpose Purpose, PeerConnection Connection) other in _establishedConnections)
        {
            if (other.Peer == peer && other.Purpose == purpose)
                other.Connection.Close(reason);
        }
    }
}

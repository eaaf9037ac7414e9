using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Connects to another member and performs the dialer's side of the handshake.</summary>
/// <param name="options">The transport's options.</param>
/// <param name="getOwnAddress">Returns this member's address, or an empty string while it is unknown.</param>
internal sealed class PeerConnector(TcpTransportOptions options, Func<string> getOwnAddress)
{
    private const string TimeoutReason = "it did not respond in time";

    private readonly WireFormat _handshakeFormat = WireFormat.ForHandshake(options.ClusterId);
    private readonly SocketDialer _dialer = new();
    private readonly TlsHandshake _tlsHandshake = new(options);
    private readonly SharedSecretHandshake _secretHandshake = new(options);

    /// <summary>Returns the connection, or the reason why there is none.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    /// <param name="peer">The expected member, or no node to accept any.</param>
    /// <param name="address">The address to dial.</param>
    /// <param name="purpose">The purpose of the connection.</param>
    /// <param name="token">Cancels the attempt.</param>
    /// <param name="claimedAddress">An address to send in the hello instead of this member's, for the duplicate check.</param>
    public (PeerConnection? Connection, string Reason) Connect(
        NodeId peer, EndPoint address, ConnectionPurpose purpose, CancellationToken token, string? claimedAddress = null)
    {
        (PeerConnection? connection, HandshakeRefusal? refusal) = TryConnect(peer, address, purpose, token, claimedAddress);
        return (connection, refusal?.Text ?? "");
    }

    /// <summary>As <see cref="Connect"/>, for a caller that acts on the kind of failure.</summary>
    public (PeerConnection? Connection, HandshakeRefusal? Refusal) TryConnect(
        NodeId peer, EndPoint address, ConnectionPurpose purpose, CancellationToken token, string? claimedAddress = null)
    {
        HandshakeSettings settings = new(peer, purpose, claimedAddress);

        // Retry once with TLS and once with the previous secret, if the refusal calls for it. No response can turn TLS off.
        while (true)
        {
            _secretHandshake.PrecomputeKey(settings.UsesPreviousSecret);
            (PeerConnection? connection, HandshakeRefusal? refusal) = ConnectOnce(address, settings, token);
            SetHandshakePending(settings, refusal?.Code is HandshakeRefusalCode.NoResponse or HandshakeRefusalCode.ProofWithheld);
            if (refusal?.Code == HandshakeRefusalCode.TlsRequired && _tlsHandshake.HasCredentials && !settings.UsesTls)
                settings = settings with { UsesTls = true };
            else if (refusal?.Code == HandshakeRefusalCode.WrongSecret && _secretHandshake.HasPreviousSecret && !settings.UsesPreviousSecret)
                settings = settings with { UsesPreviousSecret = true };
            else
                return (connection, refusal);
        }
    }

    /// <summary>Whether a live process is at an address: it responds to a hello in time, even if with a refusal.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public bool IsResponding(NodeId peer, EndPoint address, CancellationToken token)
    {
        using CancellationTokenSource timeoutSource = new(options.SilenceTimeout, options.Clock);
        using CancellationTokenSource linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(timeoutSource.Token, token);
        try
        {
            (PeerConnection? connection, HandshakeRefusal? refusal) = TryConnect(peer, address, ConnectionPurpose.Presence, linkedCancellation.Token);
            connection?.Dispose();
            return connection is not null || refusal!.WasSentByPeer;
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            return false;
        }
    }

    private (PeerConnection? Connection, HandshakeRefusal? Refusal) ConnectOnce(EndPoint address, HandshakeSettings settings, CancellationToken token)
    {
        PeerConnection? connection = null;
        bool wasConnectionAccepted = false;
        CancellationToken timeoutToken = default;
        try
        {
            // The timeout is for the peer. With a small CPU limit, this process's own initialization could use it up.
            if (settings.UsesTls || _tlsHandshake.IsTlsRequiredFor(address))
                SelfSignedTlsHandshake.WarmUp();
            using CancellationTokenSource timeoutSource = new(options.HandshakeTimeout, options.Clock);
            timeoutToken = timeoutSource.Token;
            using CancellationTokenSource linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(timeoutToken, token);
            (connection, EndPoint dialedAddress) = Dial(address, OnAccepted, linkedCancellation.Token);
            OnAccepted();
            using CancellationTokenRegistration cancelRegistration = linkedCancellation.Token.UnsafeRegister(
                static state => ((PeerConnection)state!).Close(TimeoutReason), connection);
            HandshakeRefusal? handshakeRefusal = NegotiateTls(connection, dialedAddress, settings)
                ?? _secretHandshake.AuthenticateAsDialer(connection, settings.UsesPreviousSecret)
                ?? ExchangeHello(connection, settings.Peer, settings.Purpose, settings.ClaimedAddress);
            if (handshakeRefusal is not null)
            {
                if (connection.HasSentRefusal)
                    connection.LingerBeforeClose();
                connection.Dispose();
                return (null, handshakeRefusal);
            }
            // Request connections get twice the timeout, so that one lost keepalive probe does not break them.
            if (settings.Purpose != ConnectionPurpose.Messages)
                connection.EnableTcpKeepalive(2 * options.SilenceTimeout);
            return (connection, null);
        }
        catch (Exception e)
        {
            // Any exception, even an unsupported address family, fails only this attempt and not the caller's retry loop.
            connection?.Dispose();
            token.ThrowIfCancellationRequested();
            string reason = connection?.CloseReason ?? (e is OperationCanceledException ? TimeoutReason : e.GetBaseException().Message);
            bool hasTimedOut = wasConnectionAccepted && timeoutToken.IsCancellationRequested;
            return (null, new HandshakeRefusal(reason, hasTimedOut ? HandshakeRefusalCode.NoResponse : HandshakeRefusalCode.Other)
            {
                IsPortClosed = e.GetBaseException() is SocketException { SocketErrorCode: SocketError.ConnectionRefused },
            });
        }

        void OnAccepted() => SetHandshakePending(settings, wasConnectionAccepted = true);
    }

    private void SetHandshakePending(HandshakeSettings settings, bool isPending)
    {
        if (settings.Purpose == ConnectionPurpose.Messages)
            options.IdentityTracker?.SetHandshakePending(settings.Peer, isPending);
    }

    private (PeerConnection Connection, EndPoint Dialed) Dial(EndPoint address, Action onAccepted, CancellationToken token)
    {
        if (options.ConnectionProvider is { } provider)
            return (ConnectionProviderAdapter.Dial(provider, address, onAccepted, token), address);
        EndPoint[] addresses = [address, .. options.GetAlternativeAddresses?.Invoke(address) ?? []];
        (Socket socket, EndPoint dialedAddress) = _dialer.Dial([.. addresses.Distinct()], token);
        return (PeerConnection.FromSocket(socket, options.ListenPort), dialedAddress);
    }

    private HandshakeRefusal? NegotiateTls(PeerConnection connection, EndPoint dialedAddress, HandshakeSettings settings)
    {
        if (!(settings.UsesTls || _tlsHandshake.IsTlsRequiredFor(dialedAddress))
            || _tlsHandshake.SecureOutbound(connection, settings.Peer, dialedAddress) is not { } handshakeRefusal)
            return null;
        if (connection.HasTls)
            HandshakeRefusal.Send(connection, _handshakeFormat, handshakeRefusal.Text);
        return handshakeRefusal;
    }

    // Returns null if the peer accepted the hello.
    private HandshakeRefusal? ExchangeHello(PeerConnection connection, NodeId peer, ConnectionPurpose purpose, string? claimedAddress)
    {
        OutgoingFrameBuffer helloFrame = new(_handshakeFormat);
        helloFrame.AddFrame(FrameKind.Hello, new HandshakeRequest
        {
            ClusterId = options.ClusterId,
            From = options.Self,
            To = peer,
            Purpose = purpose,
            FeatureFlags = (byte)(WireFormat.SupportedFeatures | (options.UsesLeaseReads ? WireFormat.LeaseReadsFlag : 0)),
            AdvertisedAddress = claimedAddress ?? getOwnAddress(),
            SupportedLogFormats = options.Formats,
            IdentityInfo = options.IdentityTracker?.GetOwnIdentityToSend(peer),
        }.Encode());
        connection.Send(helloFrame.WrittenMemory.Span);
        FrameReadStatus status = FrameReader.Read(connection, _handshakeFormat, HandshakeRequest.BodyBytesMax, out FrameKind kind, out byte[] body);
        switch (status, kind)
        {
            case (FrameReadStatus.Done, FrameKind.Refusal):
                HandshakeRefusal refusal = HandshakeRefusal.Receive(connection, _handshakeFormat, body);
                if (refusal.Code == HandshakeRefusalCode.DuplicateMember)
                    options.IdentityTracker?.ReportDuplicateMemberId($"member {peer} at {connection.RemoteAddress} is connected to the other one");
                options.IdentityTracker?.RecordHandshakeResponse(
                    peer, identityInfo: null, hasCluster: refusal.Code == HandshakeRefusalCode.HasCluster);
                return refusal;
            case (FrameReadStatus.Done, FrameKind.Welcome) when HandshakeResponse.Decode(body) is { } handshakeResponse:
                connection.Format = _handshakeFormat with { Version = handshakeResponse.WireVersion, FeatureFlags = handshakeResponse.FeatureFlags };
                connection.PeerLogFormats = handshakeResponse.SupportedLogFormats;
                connection.PeerIdentity = handshakeResponse.IdentityInfo;
                options.IdentityTracker?.RecordHandshakeResponse(peer, handshakeResponse.IdentityInfo, hasCluster: false);
                // Refuse only after the record above, so that an empty member does not bootstrap a cluster beside the peer's.
                if (MemberIdentityInfo.IsRefusedAtHandshake(handshakeResponse.IdentityInfo, purpose))
                    return HandshakeRefusal.UnsupportedRelease;
                return peer == NodeId.None
                    ? null
                    : HandshakeRefusal.Of(options.IdentityTracker?.FindClusterMismatch(peer, handshakeResponse.IdentityInfo));
            case (FrameReadStatus.Done, _):
                return new HandshakeRefusal("it sent an unexpected response to the handshake");
            default:
                return HandshakeRefusal.Of(status);
        }
    }

    private readonly record struct HandshakeSettings(
        NodeId Peer, ConnectionPurpose Purpose, string? ClaimedAddress, bool UsesTls = false, bool UsesPreviousSecret = false);
}

using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Connects to another member and performs the dialer's side of the handshake.</summary>
/// <param name="options">The transport's options.</param>
/// <param name="ownAddress">Returns this member's address, or an empty string while it is unknown.</param>
internal sealed class Connector(TcpTransportOptions options, Func<string> ownAddress)
{
    private const string TimeoutReason = "it did not respond in time";

    private readonly WireFormat _handshake = WireFormat.OfHandshake(options.ClusterId);
    private readonly SocketDialer _dialer = new();
    private readonly TlsHandshake _tls = new(options);
    private readonly SecretHandshake _secret = new(options);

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
        (PeerConnection? connection, Refusal? refusal) = TryConnect(peer, address, purpose, token, claimedAddress);
        return (connection, refusal?.Text ?? "");
    }

    /// <summary>As <see cref="Connect"/>, for a caller that acts on the kind of failure.</summary>
    public (PeerConnection? Connection, Refusal? Refusal) TryConnect(
        NodeId peer, EndPoint address, ConnectionPurpose purpose, CancellationToken token, string? claimedAddress = null)
    {
        HandshakeSettings settings = new(peer, purpose, claimedAddress);

        // Retry once with TLS and once with the previous secret, if the refusal calls for it. No response can turn TLS off.
        while (true)
        {
            _secret.Prepare(settings.UsesPreviousSecret);
            (PeerConnection? connection, Refusal? refusal) = Attempt(address, settings, token);
            SetResponseDue(settings, refusal?.Code is RefusalCode.NoResponse or RefusalCode.ProofWithheld);
            if (refusal?.Code == RefusalCode.TlsRequired && _tls.IsPossible && !settings.UsesTls)
                settings = settings with { UsesTls = true };
            else if (refusal?.Code == RefusalCode.WrongSecret && _secret.HasPrevious && !settings.UsesPreviousSecret)
                settings = settings with { UsesPreviousSecret = true };
            else
                return (connection, refusal);
        }
    }

    /// <summary>Whether a live process is at an address: it responds to a hello in time, even if with a refusal.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public bool IsResponding(NodeId peer, EndPoint address, CancellationToken token)
    {
        using CancellationTokenSource timeout = new(options.SilenceTimeout, options.Clock);
        using CancellationTokenSource linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, token);
        try
        {
            (PeerConnection? connection, Refusal? refusal) = TryConnect(peer, address, ConnectionPurpose.Presence, linked.Token);
            connection?.Dispose();
            return connection is not null || refusal!.IsRemote;
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            return false;
        }
    }

    private (PeerConnection? Connection, Refusal? Refusal) Attempt(EndPoint address, HandshakeSettings settings, CancellationToken token)
    {
        PeerConnection? connection = null;
        bool isAccepted = false;
        CancellationToken timeout = default;
        try
        {
            // The timeout is for the peer. With a small CPU limit, this process's own initialization could use it up.
            if (settings.UsesTls || _tls.IsRequiredTo(address))
                SecretTls.Prepare();
            using CancellationTokenSource timer = new(options.HandshakeTimeout, options.Clock);
            timeout = timer.Token;
            using CancellationTokenSource linked = CancellationTokenSource.CreateLinkedTokenSource(timeout, token);
            (connection, EndPoint dialed) = Dial(address, OnAccepted, linked.Token);
            OnAccepted();
            using CancellationTokenRegistration end = linked.Token.UnsafeRegister(
                static state => ((PeerConnection)state!).Close(TimeoutReason), connection);
            Refusal? refused = Secure(connection, dialed, settings)
                ?? _secret.Connect(connection, settings.Purpose, settings.UsesPreviousSecret)
                ?? ExchangeHello(connection, settings.Peer, settings.Purpose, settings.ClaimedAddress);
            if (refused is not null)
            {
                if (connection.HasRefused)
                    connection.Linger();
                connection.Dispose();
                return (null, refused);
            }
            // Request connections get twice the timeout, so that one lost keepalive probe does not break them.
            if (settings.Purpose != ConnectionPurpose.Messages)
                connection.EnableTcpKeepalive(2 * options.SilenceTimeout);
            if (connection.HasPlainProof)
                options.LegacyProofPolicy.LegacyMemberSeen();
            else if (settings.Purpose == ConnectionPurpose.Messages)
                options.LegacyProofPolicy.CurrentMemberSeen();
            return (connection, null);
        }
        catch (Exception e)
        {
            // Any exception, even an unsupported address family, fails only this attempt and not the caller's retry loop.
            connection?.Dispose();
            token.ThrowIfCancellationRequested();
            string reason = connection?.CloseReason ?? (e is OperationCanceledException ? TimeoutReason : e.GetBaseException().Message);
            bool hasTimedOut = isAccepted && timeout.IsCancellationRequested;
            return (null, new Refusal(reason, hasTimedOut ? RefusalCode.NoResponse : RefusalCode.Other)
            {
                IsPortClosed = e.GetBaseException() is SocketException { SocketErrorCode: SocketError.ConnectionRefused },
            });
        }

        void OnAccepted() => SetResponseDue(settings, isAccepted = true);
    }

    private void SetResponseDue(HandshakeSettings settings, bool isDue)
    {
        if (settings.Purpose == ConnectionPurpose.Messages)
            options.Register?.SetResponseDue(settings.Peer, isDue);
    }

    private (PeerConnection Connection, EndPoint Dialed) Dial(EndPoint address, Action accepted, CancellationToken token)
    {
        if (options.Connections is { } provider)
            return (ProvidedConnections.Dial(provider, address, accepted, token), address);
        EndPoint[] addresses = [address, .. options.AlternativeAddresses?.Invoke(address) ?? []];
        (Socket socket, EndPoint dialed) = _dialer.Dial([.. addresses.Distinct()], token);
        return (PeerConnection.FromSocket(socket, options.Port), dialed);
    }

    private Refusal? Secure(PeerConnection connection, EndPoint dialed, HandshakeSettings settings)
    {
        if (!(settings.UsesTls || _tls.IsRequiredTo(dialed)) || _tls.Connect(connection, settings.Peer, dialed) is not { } refused)
            return null;
        if (connection.HasTls)
            Refusal.Send(connection, _handshake, refused.Text);
        return refused;
    }

    // Returns null if the peer accepted the hello.
    private Refusal? ExchangeHello(PeerConnection connection, NodeId peer, ConnectionPurpose purpose, string? claimedAddress)
    {
        FrameBuffer hello = new(_handshake);
        hello.Add(FrameKind.Hello, new Handshake
        {
            ClusterId = options.ClusterId,
            From = options.Self,
            To = peer,
            Purpose = purpose,
            Features = (byte)(options.Features | (options.LeaseReads ? WireFormat.LeaseReads : 0)),
            Address = claimedAddress ?? ownAddress(),
            Formats = options.Formats,
            IdentityInfo = options.Register?.IdentityInfoFor(peer),
        }.Encode());
        connection.Send(hello.Written.Span);
        FrameStatus status = FrameReader.Read(connection, _handshake, Handshake.BytesMax, out FrameKind kind, out byte[] body);
        switch (status, kind)
        {
            case (FrameStatus.Done, FrameKind.Refusal):
                Refusal refusal = Refusal.Receive(connection, _handshake, body, options.Self, peer);
                if (refusal.Code == RefusalCode.DuplicateMember)
                    options.Register?.ReportDuplicate($"member {peer} at {connection.Remote} is connected to the other one");
                options.Register?.RecordResponse(peer, identityInfo: null, hasCluster: refusal.Code == RefusalCode.HasCluster);
                return refusal;
            case (FrameStatus.Done, FrameKind.Welcome) when HandshakeResponse.Decode(body) is { } welcome:
                connection.Format = _handshake with { Version = welcome.Version, Features = welcome.Features };
                connection.PeerFormats = welcome.Formats;
                connection.PeerIdentity = welcome.IdentityInfo;
                options.Register?.RecordResponse(peer, welcome.IdentityInfo, hasCluster: false);
                return peer == NodeId.None ? null : Refusal.Of(options.Register?.FindClusterMismatch(peer, welcome.IdentityInfo));
            case (FrameStatus.Done, _):
                return new Refusal("it sent an unexpected response to the handshake");
            default:
                return Refusal.Of(status);
        }
    }

    private readonly record struct HandshakeSettings(
        NodeId Peer, ConnectionPurpose Purpose, string? ClaimedAddress, bool UsesTls = false, bool UsesPreviousSecret = false);
}

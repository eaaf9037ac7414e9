using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Connects to another member and performs the dialer's side of the handshake.</summary>
/// <param name="options">The transport's options.</param>
/// <param name="ownAddress">Returns this member's address, or an empty string while it is unknown.</param>
internal sealed class Connector(TcpTransportOptions options, Func<string> ownAddress)
{
    private const string Silent = "it did not respond in time";

    private readonly WireFormat _handshake = WireFormat.OfHandshake(options.ClusterId);
    private readonly Dialer _dialer = new();
    private readonly TlsHandshake _tls = new(options);
    private readonly SecretHandshake _secret = new(options);

    /// <summary>Returns the connection, or the reason why there is none.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    /// <param name="peer">The expected member, or no node to accept any.</param>
    /// <param name="address">The address to dial.</param>
    /// <param name="purpose">The purpose of the connection.</param>
    /// <param name="token">Cancels the attempt.</param>
    /// <param name="about">An address to send in the hello instead of this member's, for the duplicate check.</param>
    public (Connection? Connection, string Reason) Connect(
        NodeId peer, EndPoint address, ConnectionPurpose purpose, CancellationToken token, string? about = null)
    {
        (Connection? connection, Refusal? refusal) = TryConnect(peer, address, purpose, token, about);
        return (connection, refusal?.Text ?? "");
    }

    /// <summary>As <see cref="Connect"/>, for a caller that acts on the kind of failure.</summary>
    public (Connection? Connection, Refusal? Refusal) TryConnect(
        NodeId peer, EndPoint address, ConnectionPurpose purpose, CancellationToken token, string? about = null)
    {
        Greeting greeting = new(peer, purpose, about);

        // Retry once with TLS and once with the previous secret, if the refusal calls for it. No response can turn TLS off.
        while (true)
        {
            _secret.Prepare(greeting.UsesPreviousSecret);
            (Connection? connection, Refusal? refusal) = Attempt(address, greeting, token);
            NoteResponseDue(greeting, refusal?.Code is RefusalCode.NoResponse or RefusalCode.ProofWithheld);
            if (refusal?.Code == RefusalCode.TlsRequired && _tls.IsPossible && !greeting.UsesTls)
                greeting = greeting with { UsesTls = true };
            else if (refusal?.Code == RefusalCode.WrongSecret && _secret.HasPrevious && !greeting.UsesPreviousSecret)
                greeting = greeting with { UsesPreviousSecret = true };
            else
                return (connection, refusal);
        }
    }

    /// <summary>Whether a live process is at an address: it responds to a hello in time, even if with a refusal.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public bool IsAnswering(NodeId peer, EndPoint address, CancellationToken token)
    {
        using CancellationTokenSource patience = new(options.SilenceTimeout, options.Clock);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, token);
        try
        {
            (Connection? connection, Refusal? refusal) = TryConnect(peer, address, ConnectionPurpose.Presence, either.Token);
            connection?.Dispose();
            return connection is not null || refusal!.IsRemote;
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            return false;
        }
    }

    private (Connection? Connection, Refusal? Refusal) Attempt(EndPoint address, Greeting greeting, CancellationToken token)
    {
        Connection? connection = null;
        bool isAccepted = false;
        CancellationToken timeout = default;
        try
        {
            // The timeout is for the peer. With a small CPU limit, this process's own initialization could use it up.
            if (greeting.UsesTls || _tls.IsRequiredTo(address))
                SecretTls.Prepare();
            using CancellationTokenSource timer = new(options.HandshakeTimeout, options.Clock);
            timeout = timer.Token;
            using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(timeout, token);
            (connection, EndPoint dialed) = Dial(address, NoteAccepted, either.Token);
            NoteAccepted();
            using CancellationTokenRegistration end = either.Token.UnsafeRegister(static late => ((Connection)late!).Close(Silent), connection);
            Refusal? refused = Secure(connection, dialed, greeting)
                ?? _secret.Connect(connection, greeting.Purpose, greeting.UsesPreviousSecret)
                ?? Introduce(connection, greeting.Peer, greeting.Purpose, greeting.About);
            if (refused is not null)
            {
                if (connection.HasRefused)
                    connection.Linger();
                connection.Dispose();
                return (null, refused);
            }
            // Request connections get twice the timeout, so that one lost keepalive probe does not break them.
            if (greeting.Purpose != ConnectionPurpose.Messages)
                connection.ProbeByKernel(2 * options.SilenceTimeout);
            if (connection.HasPlainProof)
                options.LegacyProofPolicy.EarlierMemberSeen();
            else if (greeting.Purpose == ConnectionPurpose.Messages)
                options.LegacyProofPolicy.CurrentMemberSeen();
            return (connection, null);
        }
        catch (Exception e)
        {
            // Any exception, even an unsupported address family, fails only this attempt and not the caller's retry loop.
            connection?.Dispose();
            token.ThrowIfCancellationRequested();
            string reason = connection?.CloseReason ?? (e is OperationCanceledException ? Silent : e.GetBaseException().Message);
            bool isLate = isAccepted && timeout.IsCancellationRequested;
            return (null, new Refusal(reason, isLate ? RefusalCode.NoResponse : RefusalCode.Other)
            {
                IsPortClosed = e.GetBaseException() is SocketException { SocketErrorCode: SocketError.ConnectionRefused },
            });
        }

        void NoteAccepted() => NoteResponseDue(greeting, isAccepted = true);
    }

    private void NoteResponseDue(Greeting greeting, bool isDue)
    {
        if (greeting.Purpose == ConnectionPurpose.Messages)
            options.Register?.SetResponseDue(greeting.Peer, isDue);
    }

    private (Connection Connection, EndPoint Dialed) Dial(EndPoint address, Action accepted, CancellationToken token)
    {
        if (options.Connections is { } provider)
            return (ProvidedConnections.Dial(provider, address, accepted, token), address);
        EndPoint[] addresses = [address, .. options.AlternativeAddresses?.Invoke(address) ?? []];
        (Socket socket, EndPoint dialed) = _dialer.Dial([.. addresses.Distinct()], token);
        return (Connection.Over(socket, options.Port), dialed);
    }

    private Refusal? Secure(Connection connection, EndPoint dialed, Greeting greeting)
    {
        if (!(greeting.UsesTls || _tls.IsRequiredTo(dialed)) || _tls.Connect(connection, greeting.Peer, dialed) is not { } refused)
            return null;
        if (connection.HasTls)
            Refusal.Send(connection, _handshake, refused.Text);
        return refused;
    }

    // Returns null if the peer accepted the hello.
    private Refusal? Introduce(Connection connection, NodeId peer, ConnectionPurpose purpose, string? about)
    {
        FrameBuffer hello = new(_handshake);
        hello.Add(FrameKind.Hello, new Handshake
        {
            ClusterId = options.ClusterId,
            From = options.Self,
            To = peer,
            Purpose = purpose,
            Features = (byte)(options.Features | (options.LeaseReads ? WireFormat.LeaseReads : 0)),
            Address = about ?? ownAddress(),
            Formats = options.Formats,
            Statement = options.Register?.StatementTo(peer),
        }.Encode());
        connection.Send(hello.Written.Span);
        FrameStatus status = FrameReader.Read(connection, _handshake, Handshake.BytesMax, out FrameKind kind, out byte[] body);
        switch (status, kind)
        {
            case (FrameStatus.Done, FrameKind.Refusal):
                Refusal refusal = Refusal.Receive(connection, _handshake, body, options.Self, peer);
                if (refusal.Code == RefusalCode.DuplicateMember)
                    options.Register?.ReportDuplicate($"member {peer} at {connection.Remote} is connected to the other one");
                options.Register?.Answered(peer, statement: null, holdsCluster: refusal.Code == RefusalCode.HasCluster);
                return refusal;
            case (FrameStatus.Done, FrameKind.Welcome) when Welcome.Decode(body) is { } welcome:
                connection.Format = _handshake with { Version = welcome.Version, Features = welcome.Features };
                connection.PeerFormats = welcome.Formats;
                connection.PeerStatement = welcome.Statement;
                options.Register?.Answered(peer, welcome.Statement, holdsCluster: false);
                return peer == NodeId.None ? null : Refusal.Of(options.Register?.Judge(peer, welcome.Statement));
            case (FrameStatus.Done, _):
                return new Refusal("it sent an unexpected response to the handshake");
            default:
                return Refusal.Of(status);
        }
    }

    private readonly record struct Greeting(
        NodeId Peer, ConnectionPurpose Purpose, string? About, bool UsesTls = false, bool UsesPreviousSecret = false);
}

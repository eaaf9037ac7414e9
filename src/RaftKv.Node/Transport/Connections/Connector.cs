using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Connects to another member and introduces this one.</summary>
/// <param name="options">How.</param>
/// <param name="ownAddress">Where this member is reached; empty while it does not know.</param>
internal sealed class Connector(TcpTransportOptions options, Func<string> ownAddress)
{
    private const string Silent = "it did not respond in time";

    private readonly WireFormat _handshake = WireFormat.OfHandshake(options.ClusterId);
    private readonly Dialer _dialer = new();
    private readonly TlsHandshake _tls = new(options);
    private readonly SecretHandshake _secret = new(options);

    /// <summary>Connects; or says in words why it could not.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    /// <param name="peer">Whom to reach; nobody for whoever is there.</param>
    /// <param name="address">Where.</param>
    /// <param name="purpose">What for.</param>
    /// <param name="token">Gives up.</param>
    /// <param name="about">Stands in the hello in place of this member's address, where that is not what matters.</param>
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

        // Each refusal that can be met is met once: by TLS, or by the previous secret. Nothing that the other side says turns TLS off.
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

    /// <summary>Whether a process runs at an address: it answers an introduction in time, be it with a refusal.</summary>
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
        using CancellationTokenSource patience = new(options.HandshakeTimeout, options.Clock);
        try
        {
            using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, token);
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
            // Where something is asked, one probe that is lost must not break the connection.
            if (greeting.Purpose != ConnectionPurpose.Messages)
                connection.ProbeByKernel(2 * options.SilenceTimeout);
            if (connection.HasPlainProof)
                options.PlainProofs.EarlierMemberSeen();
            else if (greeting.Purpose == ConnectionPurpose.Messages)
                options.PlainProofs.CurrentMemberSeen();
            return (connection, null);
        }
        catch (Exception e)
        {
            // Whatever it is, the platform's refusal of a family of addresses too: it ends the attempt and not whoever makes attempts.
            connection?.Dispose();
            token.ThrowIfCancellationRequested();
            string reason = connection?.CloseReason ?? (e is OperationCanceledException ? Silent : e.GetBaseException().Message);
            bool isLate = isAccepted && patience.IsCancellationRequested;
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

    // Null when the peer welcomed us.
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

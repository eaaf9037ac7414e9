using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Connects to another member and introduces this one.</summary>
/// <param name="options">How.</param>
/// <param name="ownAddress">Where this member is reached; empty while it does not know.</param>
internal sealed class Connector(TcpTransportOptions options, Func<string> ownAddress)
{
    private const string Silent = "it did not answer in time";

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
        Greeting greeting = new(peer, purpose, about);
        // Each refusal that can be met is met once: by TLS, or by the previous secret. Nothing that the other side says turns TLS off.
        while (true)
        {
            (Connection? connection, string reason) = Attempt(address, greeting, token);
            if (reason == Refusal.Beginning + TlsHandshake.Missing && _tls.IsPossible && !greeting.UsesTls)
                greeting = greeting with { UsesTls = true };
            else if (reason == Refusal.Beginning + SecretHandshake.Another && _secret.HasPrevious && !greeting.UsesPreviousSecret)
                greeting = greeting with { UsesPreviousSecret = true };
            else
                return (connection, reason);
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
            (Connection? connection, string reason) = Connect(peer, address, ConnectionPurpose.Presence, either.Token);
            connection?.Dispose();
            return connection is not null || reason.StartsWith(Refusal.Beginning, StringComparison.Ordinal);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            return false;
        }
    }

    private (Connection? Connection, string Reason) Attempt(EndPoint address, Greeting greeting, CancellationToken token)
    {
        Connection? connection = null;
        try
        {
            using CancellationTokenSource patience = new(options.HandshakeTimeout, options.Clock);
            using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, token);
            (connection, EndPoint dialed) = Dial(address, either.Token);
            using CancellationTokenRegistration end = either.Token.UnsafeRegister(static late => ((Connection)late!).Close(Silent), connection);
            string? refused = Secure(connection, dialed, greeting) ?? _secret.Connect(connection, greeting.UsesPreviousSecret)
                ?? Introduce(connection, greeting.Peer, greeting.Purpose, greeting.About);
            if (refused is not null)
            {
                connection.Dispose();
                return (null, refused);
            }
            // Where something is asked, one probe that is lost must not break the connection.
            if (greeting.Purpose != ConnectionPurpose.Messages)
                connection.ProbeByKernel(2 * options.SilenceTimeout);
            return (connection, "");
        }
        catch (Exception e)
        {
            // Whatever it is, the platform's refusal of a family of addresses too: it ends the attempt and not whoever makes attempts.
            connection?.Dispose();
            token.ThrowIfCancellationRequested();
            return (null, connection?.CloseReason ?? (e is OperationCanceledException ? Silent : e.GetBaseException().Message));
        }
    }

    private (Connection Connection, EndPoint Dialed) Dial(EndPoint address, CancellationToken token)
    {
        if (options.Connections is { } provider)
            return (ProvidedConnections.Dial(provider, address, token), address);
        EndPoint[] addresses = [address, .. options.AlternativeAddresses?.Invoke(address) ?? []];
        (Socket socket, EndPoint dialed) = _dialer.Dial([.. addresses.Distinct()], token);
        return (Connection.Over(socket, options.Port), dialed);
    }

    private string? Secure(Connection connection, EndPoint dialed, Greeting greeting)
    {
        if (!(greeting.UsesTls || _tls.IsRequiredTo(dialed)) || _tls.Connect(connection, greeting.Peer, dialed) is not { } refused)
            return null;
        if (connection.HasTls)
            Refusal.Send(connection, _handshake, refused);
        return refused;
    }

    // Null when the peer welcomed us.
    private string? Introduce(Connection connection, NodeId peer, ConnectionPurpose purpose, string? about)
    {
        FrameBuffer hello = new(_handshake);
        hello.Add(FrameKind.Hello, new Handshake
        {
            ClusterId = options.ClusterId,
            From = options.Self,
            To = peer,
            Purpose = purpose,
            Features = options.Features,
            Address = about ?? ownAddress(),
            Formats = options.Formats,
            Statement = options.Register?.StatementTo(peer),
        }.Encode());
        connection.Send(hello.Written.Span);
        FrameStatus status = FrameReader.Read(connection, _handshake, Handshake.BytesMax, out FrameKind kind, out byte[] body);
        switch (status, kind)
        {
            case (FrameStatus.Done, FrameKind.Refusal):
                string refusal = Refusal.Read(body);
                if (refusal.StartsWith(Refusal.Beginning + TwinCheck.BeginningFor(options.Self), StringComparison.Ordinal))
                    options.Journal.SameNodeId($"as member {peer} at {connection.Remote} found");
                options.Register?.Answered(peer, statement: null, refusal[Refusal.Beginning.Length..]);
                return refusal;
            case (FrameStatus.Done, FrameKind.Welcome) when Welcome.Decode(body) is { } welcome:
                connection.Format = _handshake with { Version = welcome.Version, Features = welcome.Features };
                connection.PeerFormats = welcome.Formats;
                connection.PeerStatement = welcome.Statement;
                options.Register?.Answered(peer, welcome.Statement, refusal: null);
                return peer == NodeId.None ? null : options.Register?.Judge(peer, welcome.Statement);
            case (FrameStatus.Done, _):
                return "it answered the introduction with something else";
            default:
                return FrameReader.Describe(status);
        }
    }

    private readonly record struct Greeting(
        NodeId Peer, ConnectionPurpose Purpose, string? About, bool UsesTls = false, bool UsesPreviousSecret = false);
}

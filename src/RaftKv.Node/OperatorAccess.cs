using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>An operator's credentials for the members' port. They are of the same kind as those that members use with each other.</summary>
internal sealed class OperatorAccess
{
    /// <summary>The cluster's name.</summary>
    public required string ClusterId { get; init; }

    /// <summary>The members' <see cref="MemberOptionsBase.SharedSecret"/>; null when they have none.</summary>
    public string? SharedSecret { get; init; }

    /// <summary>A certificate that names the cluster, such as <c>raftkv://cluster/operator</c>; null when the members have none.</summary>
    public ICertificateSource? Certificates { get; init; }

    /// <summary>Dials members that do not use TCP, or null for TCP.</summary>
    public IConnectionProvider? Connections { get; init; }

    /// <summary>Connects to the member at an address, always over TLS. Blocks the calling thread.</summary>
    /// <param name="address">The address that other members use for it.</param>
    /// <param name="patience">The timeout for each message once the connection is open.</param>
    /// <param name="cancellationToken">Cancels the attempt, and closes the connection if it is cancelled later.</param>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.AccessDenied"/>: the member does not accept these credentials. <see cref="RaftKvError.FormatNotSpoken"/>: it runs an
    /// older release. <see cref="RaftKvError.Timeout"/>: it is unreachable. The message says what to do.
    /// </exception>
    public IOperatorConnection Connect(EndPoint address, TimeSpan patience, CancellationToken cancellationToken = default)
    {
        string addressText = MemberEndPoint.Format(address);
        if (!NodeOptionsValidator.IsValidClusterId(ClusterId))
            throw CreateError(RaftKvError.InvalidOptions, $"'{ClusterId}' is not a valid cluster name.");
        (OperatorConnection? connection, HandshakeRefusal? refusal) = TryConnect(address, patience, usesCredentials: true, cancellationToken);
        if (connection is not null)
            return connection;

        // If TLS failed, retry without it, only to learn the member's reason. That handshake has no credentials and is never accepted.
        bool hasTlsFailed = refusal!.Code == HandshakeRefusalCode.TlsFailed;
        if (hasTlsFailed)
        {
            (connection, HandshakeRefusal? plaintextRefusal) = TryConnect(address, patience, usesCredentials: false, cancellationToken);
            connection?.Dispose();
            refusal = plaintextRefusal is { WasSentByPeer: true, Code: not HandshakeRefusalCode.TlsRequired } ? plaintextRefusal : refusal;
        }
        throw CreateRefusalError(addressText, refusal, hasTlsFailed);
    }

    private (OperatorConnection? Connection, HandshakeRefusal? Refusal) TryConnect(
        EndPoint address, TimeSpan timeout, bool usesCredentials, CancellationToken cancellationToken)
    {
        // The transport's options require a listener, although an operator accepts no connections.
        using Socket placeholderListener = new(SocketType.Stream, ProtocolType.Tcp);
        TcpTransportOptions options = new()
        {
            Self = new NodeId(long.MaxValue),
            ClusterId = ClusterId,
            Peers = new Dictionary<NodeId, EndPoint>(),
            Listener = placeholderListener,
            ConnectionProvider = Connections,
            Certificates = usesCredentials ? Certificates : null,
            SharedSecret = usesCredentials ? SharedSecret : null,
            Seed = 0,
        };
        (PeerConnection? connection, HandshakeRefusal? refusal) = new PeerConnector(options, static () => "")
            .TryConnect(NodeId.None, address, ConnectionPurpose.Operator, cancellationToken);
        if (connection is null)
            return (null, refusal);
        OperatorConnection operatorConnection = new(connection, MemberEndPoint.Format(address), options.Clock, timeout, cancellationToken);
        try
        {
            operatorConnection.Receive();
            return (operatorConnection, null);
        }
        catch (IOException e)
        {
            operatorConnection.Dispose();
            cancellationToken.ThrowIfCancellationRequested();
            return (null, operatorConnection.Refusal ?? new HandshakeRefusal(e.Message));
        }
    }

    private RaftKvException CreateRefusalError(string addressText, HandshakeRefusal refusal, bool hasTlsFailed)
    {
        if (refusal.Code == HandshakeRefusalCode.ProofWithheld)
            return CreateError(RaftKvError.FormatNotSpoken, $"The member at {addressText} runs an unsupported release. Upgrade it to 0.10 first.");
        string reason = refusal.TextWithoutPrefix.TrimEnd('.');
        string? explanation = refusal.Code switch
        {
            HandshakeRefusalCode.OperatorsNotServed => "does not accept operator connections on this port. A server accepts them on its client port. "
                + "An application accepts them once its store is open, unless ServesOperators is off",
            HandshakeRefusalCode.Unsecured =>
                "does not accept operator connections, because its cluster has neither a shared secret nor certificates. Set one of them",
            HandshakeRefusalCode.WrongSecret => "has another shared secret",
            HandshakeRefusalCode.WrongCluster => $"does not belong to cluster {ClusterId}. Specify its ClusterId",
            // This may also be another cluster, because a refusal in that cluster's frame format cannot be read.
            HandshakeRefusalCode.SecretMissing => $"does not belong to cluster {ClusterId}, or is secured by another secret or certificate",
            _ when refusal.WasSentByPeer => $"refused the connection: {reason}",
            _ when hasTlsFailed
                && Connections is null => $"does not speak the members' protocol: {reason}. For an HTTP port, use http://{addressText}",
            _ => null,
        };
        return explanation is null
            ? CreateError(RaftKvError.Timeout, $"The member at {addressText} cannot be reached: {reason}.")
            : CreateError(RaftKvError.AccessDenied, $"The member at {addressText} {explanation}.");
    }

    private static RaftKvException CreateError(RaftKvError error, string message) => new(message, WriteOutcome.NotApplied) { Error = error };
}

using System.ComponentModel;
using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>What an operator shows to the members of a cluster, on their port for members. It is what they show each other.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class OperatorAccess
{
    /// <summary>The cluster's name.</summary>
    public required string ClusterId { get; init; }

    /// <summary>The members' <see cref="RaftNodeOptions.SharedSecret"/>; null when they have none.</summary>
    public string? SharedSecret { get; init; }

    /// <summary>A certificate that names the cluster, such as <c>raftkv://cluster/operator</c>; null when the members have none.</summary>
    public ICertificateSource? Certificates { get; init; }

    /// <summary>Dials members that are not reached by TCP; null for those that are.</summary>
    public IConnectionProvider? Connections { get; init; }

    /// <summary>Connects to whichever member is at an address, always by TLS. The calling thread waits.</summary>
    /// <param name="address">Where other members reach it.</param>
    /// <param name="patience">How long it may be silent once it is connected.</param>
    /// <param name="cancellationToken">Gives up, and breaks the connection later on.</param>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.AccessDenied"/>: it lets nobody in with this. <see cref="RaftKvError.FormatNotSpoken"/>: it runs an older release.
    /// <see cref="RaftKvError.Timeout"/>: it could not be reached. The message says what to do.
    /// </exception>
    public IOperatorConnection Connect(EndPoint address, TimeSpan patience, CancellationToken cancellationToken = default)
    {
        string place = MemberEndPoint.Format(address);
        if (!OptionsCheck.IsClusterId(ClusterId))
            throw Failure(RaftKvError.InvalidOptions, $"'{ClusterId}' is no name of a cluster.");
        (OperatorConnection? connection, string reason) = Attempt(address, patience, isSecured: true, cancellationToken);
        if (connection is not null)
            return connection;
        // Whoever does not answer TLS says why to a plain introduction, which has no credentials and is never let in.
        bool lacksTls = reason.StartsWith(TlsHandshake.Failed, StringComparison.Ordinal);
        if (lacksTls)
        {
            (connection, string plain) = Attempt(address, patience, isSecured: false, cancellationToken);
            connection?.Dispose();
            reason = plain.StartsWith(Refusal.Beginning, StringComparison.Ordinal) && !plain.EndsWith(TlsHandshake.Missing, StringComparison.Ordinal)
                ? plain
                : reason;
        }
        throw Explain(place, reason, lacksTls);
    }

    private (OperatorConnection? Connection, string Reason) Attempt(EndPoint address, TimeSpan patience, bool isSecured, CancellationToken token)
    {
        // Nobody connects to it: the operator has an end that listens only because members have one.
        using Socket unused = new(SocketType.Stream, ProtocolType.Tcp);
        // Members of release 0.1.0 accept only their exact secret, which may or may not have the line break of the operator's file.
        string? trimmed = SharedSecret?.TrimEnd('\r', '\n');
        TcpTransportOptions options = new()
        {
            Self = new NodeId(long.MaxValue),
            ClusterId = ClusterId,
            Peers = new Dictionary<NodeId, EndPoint>(),
            Listener = unused,
            Connections = Connections,
            Certificates = isSecured ? Certificates : null,
            SharedSecret = isSecured ? trimmed : null,
            PreviousSharedSecret = isSecured && trimmed != SharedSecret ? SharedSecret : null,
            EncryptsBySecret = isSecured && SharedSecret is not null,
            Seed = 0,
        };
        (Connection? connection, string reason) = new Connector(options, static () => "")
            .Connect(NodeId.None, address, ConnectionPurpose.Operator, token);
        if (connection is null)
            return (null, reason);
        OperatorConnection opened = new(connection, MemberEndPoint.Format(address), options.Clock, patience, token);
        try
        {
            opened.Receive();
            return (opened, "");
        }
        catch (IOException e)
        {
            opened.Dispose();
            token.ThrowIfCancellationRequested();
            return (null, e.Message);
        }
    }

    private RaftKvException Explain(string place, string reason, bool lacksTls)
    {
        bool isRefusal = reason.StartsWith(Refusal.Beginning, StringComparison.Ordinal);
        string said = isRefusal ? reason[Refusal.Beginning.Length..] : reason;
        // Older releases cannot read the introduction of an operator, and those with a secret speak no TLS.
        bool isOlder = isRefusal && (said == FrameReader.Describe(FrameStatus.Malformed) || (lacksTls && said == SecretHandshake.NotShown));
        if (isOlder)
            return Failure(RaftKvError.FormatNotSpoken, $"The member at {place} runs an older release, which serves no operators. Upgrade it.");
        string? advice = said switch
        {
            OperatorServer.NotServed => "serves no operators on this port. A server takes them on its port for clients, an application once its "
                + "store is open, unless ServesOperators is off",
            OperatorServer.Unsecured => "serves no operators, because its cluster has neither a shared secret nor certificates. Give the members one",
            SecretHandshake.Another => "has another shared secret",
            _ when said == FrameReader.Describe(FrameStatus.WrongCluster) => $"is not of cluster {ClusterId}. Name the ClusterId that it has",
            // A refusal that comes in another cluster's frame cannot be read.
            SecretHandshake.NotShown or SecretHandshake.NotAsked => $"is not of cluster {ClusterId}, or is secured by another secret or certificate",
            _ when isRefusal => $"refused the connection: {said}",
            _ when lacksTls && Connections is null => $"does not answer as members do: {reason.TrimEnd('.')}. An HTTP port is named http://{place}",
            _ => null,
        };
        return advice is null
            ? Failure(RaftKvError.Timeout, $"The member at {place} cannot be reached: {reason.TrimEnd('.')}.")
            : Failure(RaftKvError.AccessDenied, $"The member at {place} {advice}.");
    }

    private static RaftKvException Failure(RaftKvError error, string message) => new(message, WriteOutcome.NotApplied) { Error = error };
}

using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Detects two processes with the same member ID, as after settings were copied. The process that responds at the member's recorded address is the
/// member. The other is rejected, so that the two do not keep displacing each other's connections.
/// </summary>
/// <remarks>
/// Each process has a random number (<see cref="MemberStatement.Run"/>). A restarted member has a new one too, so the recorded address is probed, and
/// the dialer is accepted unless another process responds there. Earlier builds send no such number and are accepted. With <c>Peers</c>, a process
/// must be at the known address, because a copy from another deployment may dial while the member restarts.
/// </remarks>
/// <param name="options">The transport's options.</param>
/// <param name="connector">Opens the probing connection.</param>
/// <param name="known">Returns a peer's recorded address, and the process number on the open connection to it (0 if there is none).</param>
internal sealed class DuplicateMemberCheck(TcpTransportOptions options, Connector connector, Func<NodeId, (EndPoint Address, long Run)?> known)
{
    /// <summary>Returns why a dialer is not the member that it claims to be, or null if it may be.</summary>
    public Refusal? Judge(Handshake hello, string remote, CancellationToken stopping)
    {
        bool isInQuestion = hello.Purpose is ConnectionPurpose.Messages or ConnectionPurpose.Snapshot;
        if (!isInQuestion || hello.Statement is not { } statement || known(hello.From) is not ({ } address, var run) || run == statement.Run)
            return null;
        bool isElsewhere = options.Discovery is not null && hello.Address != MemberEndPoint.Format(address);
        if (run == 0 && !isElsewhere)
            return null;
        Refusal? unconfirmed = isElsewhere
            ? new($"member {hello.From} is known at {address}, and this process does not respond there; it is accepted at another address once "
                + "its own discovery (Peers) leads to this cluster", RefusalCode.NotAPeer)
            : null;

        // Use half the timeout, because the dialer is waiting for its own handshake meanwhile.
        using CancellationTokenSource patience = new(options.HandshakeTimeout / 2, options.Clock);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, stopping);
        try
        {
            (Connection? connection, _) = connector.Connect(hello.From, address, ConnectionPurpose.Presence, either.Token, about: remote);
            using Connection? owned = connection;
            if (connection?.PeerStatement is not { } there)
                return unconfirmed;
            if (!IdentityConflicts.AreDuplicates((hello.From, there.Run), (hello.From, statement.Run)))
                return null;
            FrameBuffer other = new(connection.Format);
            MemberStatement.Add(other, statement);
            connection.Send(other.Written.Span);

            // Do not change the beginning of this text: release 4ad1ca47 matches on it.
            return new($"two processes say that they are member {hello.From}, one at {address} and one that connects from "
                + $"{ConnectionJournal.HostOf(remote)}; {IdentityConflicts.DuplicateAdvice}", RefusalCode.DuplicateMember);
        }
        catch (Exception e) when (e is IOException or SocketException or OperationCanceledException && !stopping.IsCancellationRequested)
        {
            return unconfirmed;
        }
    }

    /// <summary>
    /// After another member's presence check, waits for its report of a duplicate. None is sent if this process has merely restarted.
    /// </summary>
    public void Listen(Connection connection, Handshake hello)
    {
        using Deadline patience = new Deadline(options.Clock, connection, options.HandshakeTimeout, "the duplicate check timed out").Start();
        FrameStatus status = FrameReader.Read(connection, connection.Format, Handshake.BytesMax, out FrameKind kind, out _);
        if ((status, kind) == (FrameStatus.Done, FrameKind.Statement))
            options.Register?.ReportDuplicate($"the other one connects to member {hello.From} from {ConnectionJournal.HostOf(hello.Address)}");
    }
}

using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Finds out when two processes use one number, as after settings were copied: the one that answers where the member is on record is the
/// member, and the other one is kept out, so that they do not displace each other.
/// </summary>
/// <remarks>
/// Each process draws a number of its own (<see cref="MemberStatement.Run"/>). A process that takes a member's place after a restart has
/// another one too: so the address is asked, and who answers nowhere else is let in. Earlier builds do not say who they are and are let in.
/// With <c>Peers</c> a process must be at the known address, because a copy from another deployment may dial while the member restarts.
/// </remarks>
/// <param name="options">How the transport is set up.</param>
/// <param name="connector">Asks.</param>
/// <param name="known">Where a peer is on record, and which process answered there on the connection that stands; 0 when none does.</param>
internal sealed class TwinCheck(TcpTransportOptions options, Connector connector, Func<NodeId, (EndPoint Address, long Run)?> known)
{
    /// <summary>Why a node that introduced itself is not the member whose number it uses; null when it may be.</summary>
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

        // The other side waits for an answer meanwhile.
        using CancellationTokenSource patience = new(options.HandshakeTimeout / 2, options.Clock);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, stopping);
        try
        {
            (Connection? connection, _) = connector.Connect(hello.From, address, ConnectionPurpose.Presence, either.Token, about: remote);
            using Connection? owned = connection;
            if (connection?.PeerStatement is not { } there)
                return unconfirmed;
            if (!Belonging.AreDuplicates((hello.From, there.Run), (hello.From, statement.Run)))
                return null;
            FrameBuffer other = new(connection.Format);
            MemberStatement.Add(other, statement);
            connection.Send(other.Written.Span);

            // Release 4ad1ca47 recognizes the beginning of this text.
            return new($"two processes say that they are member {hello.From}, one at {address} and one that connects from "
                + $"{ConnectionJournal.HostOf(remote)}; {Belonging.DuplicateAdvice}", RefusalCode.DuplicateMember);
        }
        catch (Exception e) when (e is IOException or SocketException or OperationCanceledException && !stopping.IsCancellationRequested)
        {
            return unconfirmed;
        }
    }

    /// <summary>Waits for what another member found when it asked who is here: nothing, if it was only this process that came anew.</summary>
    public void Listen(Connection connection, Handshake hello)
    {
        using Deadline patience = new Deadline(options.Clock, connection, options.HandshakeTimeout, "the duplicate check timed out").Start();
        FrameStatus status = FrameReader.Read(connection, connection.Format, Handshake.BytesMax, out FrameKind kind, out _);
        if ((status, kind) == (FrameStatus.Done, FrameKind.Statement))
            options.Register?.ReportDuplicate($"the other one connects to member {hello.From} from {ConnectionJournal.HostOf(hello.Address)}");
    }
}

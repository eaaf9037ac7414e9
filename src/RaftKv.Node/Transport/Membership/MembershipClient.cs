using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Sends a membership request to another member, on a dedicated connection.</summary>
internal sealed class MembershipClient(Connector connector)
{
    private const string Silent = "it did not respond in time";

    /// <summary>Sends the request and waits for the response. Does not throw for network or peer failures.</summary>
    /// <param name="member">The expected member, or no node to accept any.</param>
    /// <param name="address">The address to dial.</param>
    /// <param name="request">The request.</param>
    /// <param name="token">Cancels the wait.</param>
    public MembershipReply Ask(NodeId member, EndPoint address, MembershipRequest request, CancellationToken token)
    {
        bool wasSent = false;
        try
        {
            (Connection? connection, Refusal? refusal) = connector.TryConnect(member, address, ConnectionPurpose.Membership, token);
            if (connection is null)
                return new MembershipReply(null, WasSent: false, refusal!.Text) { Code = refusal.Code };
            using Connection owned = connection;
            using CancellationTokenRegistration end = token.UnsafeRegister(static late => ((Connection)late!).Close(Silent), connection);
            FrameBuffer frames = new(connection.Format);
            frames.Add(FrameKind.MembershipRequest, request.Encode(connection.Format.HasJudgedChanges));
            wasSent = true;
            connection.Send(frames.Written.Span);
            FrameStatus status =
                FrameReader.Read(connection, connection.Format, MembershipAnswer.BytesMax, out FrameKind kind, out byte[] body);
            return (status, kind) switch
            {
                (FrameStatus.Done, FrameKind.MembershipAnswer) when MembershipAnswer.Decode(body) is { } answer =>
                    new MembershipReply(answer, WasSent: true, ""),
                (FrameStatus.Done, FrameKind.Refusal) =>
                    new MembershipReply(null, WasSent: false, Refusal.Read(body)),
                (FrameStatus.Done, _) => new MembershipReply(null, WasSent: true, FrameReader.Describe(FrameStatus.Malformed)),
                _ => new MembershipReply(null, WasSent: true, FrameReader.Describe(status)),
            };
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException or OperationCanceledException)
        {
            return new MembershipReply(null, wasSent, token.IsCancellationRequested ? Silent : e.Message);
        }
    }
}

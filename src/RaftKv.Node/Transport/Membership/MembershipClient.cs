using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Sends a membership request to another member, on a dedicated connection.</summary>
internal sealed class MembershipClient(PeerConnector connector)
{
    private const string TimeoutReason = "it did not respond in time";

    /// <summary>Sends the request and waits for the response. Does not throw for network or peer failures.</summary>
    /// <param name="member">The expected member, or no node to accept any.</param>
    /// <param name="address">The address to dial.</param>
    /// <param name="request">The request.</param>
    /// <param name="token">Cancels the wait.</param>
    public MembershipCallResult Send(NodeId member, EndPoint address, MembershipRequest request, CancellationToken token)
    {
        bool mayHaveBeenDelivered = false;
        try
        {
            (PeerConnection? connection, HandshakeRefusal? refusal) = connector.TryConnect(member, address, ConnectionPurpose.Membership, token);
            if (connection is null)
                return new MembershipCallResult(null, MayHaveBeenDelivered: false, refusal!.Text) { RefusalCode = refusal.Code };
            using PeerConnection ownedConnection = connection;
            using CancellationTokenRegistration cancelRegistration = token.UnsafeRegister(
                static state => ((PeerConnection)state!).Close(TimeoutReason), connection);
            OutgoingFrameBuffer frames = new(connection.Format);
            frames.AddFrame(FrameKind.MembershipRequest, request.Encode());
            mayHaveBeenDelivered = true;
            connection.Send(frames.WrittenMemory.Span);
            FrameReadStatus status =
                FrameReader.Read(connection, connection.Format, MembershipResponse.BodyBytesMax, out FrameKind kind, out byte[] body);
            return (status, kind) switch
            {
                (FrameReadStatus.Done, FrameKind.MembershipResponse) when MembershipResponse.Decode(body) is { } response =>
                    new MembershipCallResult(response, MayHaveBeenDelivered: true, ""),
                (FrameReadStatus.Done, FrameKind.Refusal) =>
                    new MembershipCallResult(null, MayHaveBeenDelivered: false, HandshakeRefusal.DecodeText(body)),
                (FrameReadStatus.Done, _) => new MembershipCallResult(
                    null, MayHaveBeenDelivered: true, FrameReader.DescribeFailure(FrameReadStatus.Malformed)),
                _ => new MembershipCallResult(null, MayHaveBeenDelivered: true, FrameReader.DescribeFailure(status)),
            };
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException or OperationCanceledException)
        {
            return new MembershipCallResult(null, mayHaveBeenDelivered, token.IsCancellationRequested ? TimeoutReason : e.Message);
        }
    }
}

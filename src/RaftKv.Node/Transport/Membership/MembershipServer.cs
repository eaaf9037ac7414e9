using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Serves membership requests, one for each connection. A member may request any change, but a non-member only a lookup or its own addition.
/// </summary>
internal sealed class MembershipServer(TcpTransportOptions options)
{
    // Each may wait for a full request timeout. More than this many indicates a client that does not wait for its responses.
    private const int ConcurrencyMax = 16;

    private int _activeRequestCount;

    /// <summary>Serves one connection. Returns why it was closed, or an empty string if it ended normally.</summary>
    /// <param name="connection">The connection, after the handshake.</param>
    /// <param name="from">The requesting node.</param>
    /// <param name="isPeer">Whether that node is a member.</param>
    /// <param name="stopping">Cancelled when the transport stops.</param>
    public string Serve(PeerConnection connection, NodeId from, bool isPeer, CancellationToken stopping)
    {
        try
        {
            return Interlocked.Increment(ref _activeRequestCount) > ConcurrencyMax
                ? Refuse(connection, "too many membership requests are in flight")
                : Respond(connection, from, isPeer, stopping);
        }
        finally
        {
            Interlocked.Decrement(ref _activeRequestCount);
        }
    }

    private string Respond(PeerConnection connection, NodeId from, bool isPeer, CancellationToken stopping)
    {
        FrameReadStatus status;
        FrameKind kind;
        byte[] body;
        using (new ConnectionDeadlineTimer(options.Clock, connection, options.HandshakeTimeout, "it sent no request in time").Start())
            status = FrameReader.Read(connection, connection.Format, MembershipRequest.BodyBytesMax, out kind, out body);
        if (status != FrameReadStatus.Done)
            return FrameReader.DescribeFailure(status);
        if (kind != FrameKind.MembershipRequest || MembershipRequest.Decode(body) is not { } request)
            return FrameReader.DescribeFailure(FrameReadStatus.Malformed);
        if (!isPeer && !request.Change.IsLookupByAddress && !request.Change.IsAdditionOf(from))
            return Refuse(connection, "it is not a member, and may only request to be added itself");
        if (options.MembershipHandler is not { } handler)
            return Refuse(connection, "no group runs here");
        NodeLog.ChangeAsked(options.SafeLogger, options.Self, request.Group, from, request.Change.ToString());
        Task<MembershipResponse> responseTask = handler.HandleRequestAsync(request);
        responseTask.Wait(stopping);
        OutgoingFrameBuffer frames = new(connection.Format);
        frames.AddFrame(FrameKind.MembershipResponse, responseTask.Result.Encode());
        connection.Send(frames.WrittenMemory.Span);
        return "";
    }

    private static string Refuse(PeerConnection connection, string reason)
    {
        HandshakeRefusal.Send(connection, connection.Format, reason);
        return reason;
    }
}

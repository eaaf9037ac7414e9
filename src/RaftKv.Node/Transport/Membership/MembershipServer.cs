using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Serves membership requests, one for each connection. A member may request any change, but a non-member only a lookup or its own addition.
/// </summary>
internal sealed class MembershipServer(TcpTransportOptions options)
{
    // Each may wait for a full request timeout. More than this many indicates a client that does not wait for its responses.
    private const int AtOnceMax = 16;

    private int _atOnce;

    /// <summary>Serves one connection. Returns why it was closed, or an empty string if it ended normally.</summary>
    /// <param name="connection">The connection, after the handshake.</param>
    /// <param name="from">The requesting node.</param>
    /// <param name="isPeer">Whether that node is a member.</param>
    /// <param name="stopping">Cancelled when the transport stops.</param>
    public string Serve(Connection connection, NodeId from, bool isPeer, CancellationToken stopping)
    {
        try
        {
            return Interlocked.Increment(ref _atOnce) > AtOnceMax
                ? Refuse(connection, "too many membership requests are in flight")
                : Answer(connection, from, isPeer, stopping);
        }
        finally
        {
            Interlocked.Decrement(ref _atOnce);
        }
    }

    private string Answer(Connection connection, NodeId from, bool isPeer, CancellationToken stopping)
    {
        FrameStatus status;
        FrameKind kind;
        byte[] body;
        using (new Deadline(options.Clock, connection, options.HandshakeTimeout, "it sent no request in time").Start())
            status = FrameReader.Read(connection, connection.Format, MembershipRequest.BytesMax, out kind, out body);
        if (status != FrameStatus.Done)
            return FrameReader.Describe(status);
        if (kind != FrameKind.MembershipRequest || MembershipRequest.Decode(body) is not { } request)
            return FrameReader.Describe(FrameStatus.Malformed);
        if (!isPeer && !request.Change.IsLookup && !request.Change.IsAdditionOf(from))
            return Refuse(connection, "it is not a member, and may only request to be added itself");
        if (options.Membership is not { } desk)
            return Refuse(connection, "no group runs here");
        NodeLog.ChangeAsked(options.Logger, options.Self, request.Group, from, request.Change.ToString());
        Task<MembershipAnswer> answering = desk.ChangeAsync(request);
        answering.Wait(stopping);
        FrameBuffer frames = new(connection.Format);
        frames.Add(FrameKind.MembershipAnswer, answering.Result.Encode(connection.Format.HasJudgedChanges));
        connection.Send(frames.Written.Span);
        return "";
    }

    private static string Refuse(Connection connection, string reason)
    {
        Refusal.Send(connection, connection.Format, reason);
        return reason;
    }
}

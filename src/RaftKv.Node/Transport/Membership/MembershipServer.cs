using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Answers those who ask for a change of membership: members for any, and a node that is none for its own addition. One question to a
/// connection.
/// </summary>
internal sealed class MembershipServer(TcpTransportOptions options)
{
    // Each waits for as long as a request may; more of them than this come from somebody who does not wait for answers.
    private const int AtOnceMax = 16;

    private int _atOnce;

    /// <summary>Serves one connection; returns why it was closed, in words, empty when it ended well.</summary>
    /// <param name="connection">The connection, after the handshake.</param>
    /// <param name="from">Who asks.</param>
    /// <param name="isPeer">Whether that is a member.</param>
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

using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Discovery;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Both sides of a probe: one connection, on which each side says what it is. Neither need know the other.</summary>
internal sealed class Probes(TcpTransportOptions options, Connector connector)
{
    private const string Silent = "it did not respond in time";

    /// <summary>Asks whoever is at an address; never throws for what the network or the other side does.</summary>
    /// <returns>The answer with this node's address on that connection; or no answer, and why in words.</returns>
    public (PeerReport? Answer, string Text) Ask(EndPoint address, PeerReport question, CancellationToken token)
    {
        try
        {
            (Connection? connection, string reason) = connector.Connect(NodeId.None, address, ConnectionPurpose.Discovery, token);
            if (connection is null)
                return (null, reason);
            using Connection owned = connection;
            using CancellationTokenRegistration end = token.UnsafeRegister(static late => ((Connection)late!).Close(Silent), connection);
            string own = Send(connection, question);
            (PeerReport? answer, string failure) = Read(connection);
            return (answer, answer is null ? failure : own);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException or OperationCanceledException)
        {
            return (null, token.IsCancellationRequested ? Silent : e.Message);
        }
    }

    /// <summary>Answers on a connection that was accepted; returns why it was closed, in words, empty when it ended well.</summary>
    public string Serve(Connection connection)
    {
        (PeerReport? question, string failure) = Read(connection);
        if (question is null)
            return failure;
        if (options.Discovery!.Answer(question, OwnAddress(connection)) is { } answer)
            Send(connection, answer);
        return "";
    }

    private string Send(Connection connection, PeerReport report)
    {
        string own = OwnAddress(connection);
        FrameBuffer frames = new(connection.Format);
        frames.Add(FrameKind.PeerReport, PeerReportCodec.Encode(report with { Address = report.Address.Length > 0 ? report.Address : own }));
        connection.Send(frames.Written.Span);
        return own;
    }

    private (PeerReport? Report, string Failure) Read(Connection connection)
    {
        using Deadline patience = new Deadline(options.Clock, connection, options.HandshakeTimeout, Silent).Start();
        FrameStatus status = FrameReader.Read(connection, connection.Format, PeerReportCodec.BytesMax, out FrameKind kind, out byte[] body);
        return (status, kind) switch
        {
            (FrameStatus.Done, FrameKind.PeerReport) when PeerReportCodec.Decode(body) is { Address.Length: > 0 } said => (said, ""),
            (FrameStatus.Done, FrameKind.Refusal) => (null, Refusal.Read(body)),
            (FrameStatus.Done, _) => (null, FrameReader.Describe(FrameStatus.Malformed)),
            _ => (null, FrameReader.Describe(status)),
        };
    }

    private string OwnAddress(Connection connection) => options.Address.Length > 0 ? options.Address
        : connection.Own is { } own && MemberEndPoint.IsValid(own) ? MemberEndPoint.Format(own)
        : throw new IOException("this replica does not know its own address: set Address, or OwnAddress on its connections");
}

using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Discovery;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Both sides of a discovery probe: one connection, on which each side sends its report. Neither has to know the other.</summary>
internal sealed class Probes(TcpTransportOptions options, Connector connector)
{
    private const string Silent = "it did not respond in time";

    /// <summary>Probes an address. Does not throw for network or peer failures.</summary>
    /// <returns>The peer's report and this node's address on that connection, or null and the reason for the failure.</returns>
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

    /// <summary>Responds to a probe. Returns why the connection was closed, or an empty string if it ended normally.</summary>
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

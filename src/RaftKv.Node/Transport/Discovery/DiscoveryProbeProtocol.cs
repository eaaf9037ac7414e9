using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Discovery;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Both sides of a discovery probe: one connection, on which each side sends its report. Neither has to know the other.</summary>
internal sealed class DiscoveryProbeProtocol(TcpTransportOptions options, PeerConnector connector)
{
    private const string TimeoutReason = "it did not respond in time";

    /// <summary>Probes an address. Does not throw for network or peer failures.</summary>
    /// <returns>The peer's report and this node's address on that connection, or null and the reason for the failure.</returns>
    public (PeerReport? Response, string Text) Probe(EndPoint address, PeerReport request, CancellationToken token)
    {
        try
        {
            (PeerConnection? connection, string reason) = connector.Connect(NodeId.None, address, ConnectionPurpose.Discovery, token);
            if (connection is null)
                return (null, reason);
            using PeerConnection ownedConnection = connection;
            using CancellationTokenRegistration cancelRegistration = token.UnsafeRegister(
                static state => ((PeerConnection)state!).Close(TimeoutReason), connection);
            string localAddress = Send(connection, request);
            (PeerReport? response, string failure) = Read(connection);
            return (response, response is null ? failure : localAddress);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException or OperationCanceledException)
        {
            return (null, token.IsCancellationRequested ? TimeoutReason : e.Message);
        }
    }

    /// <summary>Responds to a probe. Returns why the connection was closed, or an empty string if it ended normally.</summary>
    public string Serve(PeerConnection connection)
    {
        (PeerReport? request, string failure) = Read(connection);
        if (request is null)
            return failure;
        if (options.DiscoveryHandler!.RespondToProbe(request, OwnAddress(connection)) is { } response)
            Send(connection, response);
        return "";
    }

    private string Send(PeerConnection connection, PeerReport report)
    {
        string localAddress = OwnAddress(connection);
        FrameBuffer frames = new(connection.Format);
        frames.Add(FrameKind.PeerReport, PeerReportCodec.Encode(report with { Address = report.Address.Length > 0 ? report.Address : localAddress }));
        connection.Send(frames.WrittenMemory.Span);
        return localAddress;
    }

    private (PeerReport? Report, string Failure) Read(PeerConnection connection)
    {
        using ConnectionDeadline timeout = new ConnectionDeadline(options.Clock, connection, options.HandshakeTimeout, TimeoutReason).Start();
        FrameStatus status = FrameReader.Read(connection, connection.Format, PeerReportCodec.BytesMax, out FrameKind kind, out byte[] body);
        return (status, kind) switch
        {
            (FrameStatus.Done, FrameKind.PeerReport) when PeerReportCodec.Decode(body) is { Address.Length: > 0 } report => (report, ""),
            (FrameStatus.Done, FrameKind.Refusal) => (null, HandshakeRefusal.DecodeText(body)),
            (FrameStatus.Done, _) => (null, FrameReader.Describe(FrameStatus.Malformed)),
            _ => (null, FrameReader.Describe(status)),
        };
    }

    private string OwnAddress(PeerConnection connection) => options.Address.Length > 0 ? options.Address
        : connection.LocalAddress is { } localAddress && MemberEndPoint.IsValid(localAddress) ? MemberEndPoint.Format(localAddress)
        : throw new IOException("this replica does not know its own address: set Address, or OwnAddress on its connection provider");
}

using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Discovery;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Both sides of a discovery probe: one connection, on which each side sends its report. Neither has to know the other.</summary>
/// <remarks>
/// Between this build and an unsupported release, only the request is delivered. It keeps an empty receiver from bootstrapping a cluster until the
/// sender responds to a probe. Only a response could make either side join or add the other.
/// </remarks>
internal sealed class DiscoveryProbeProtocol(TcpTransportOptions options, PeerConnector connector)
{
    private const string TimeoutReason = "it did not respond in time";

    /// <summary>Probes an address. Does not throw for network or peer failures.</summary>
    /// <returns>The peer's report and this node's address on that connection, or null and the reason for the failure.</returns>
    public (PeerDiscoveryReport? Response, string Text) Probe(EndPoint address, PeerDiscoveryReport request, CancellationToken token)
    {
        try
        {
            (PeerConnection? connection, HandshakeRefusal? refusal) = connector.TryConnect(NodeId.None, address, ConnectionPurpose.Discovery, token);
            if (connection is null)
                return (null, refusal!.TextWithAdvice);
            using PeerConnection ownedConnection = connection;
            using CancellationTokenRegistration cancelRegistration = token.UnsafeRegister(
                static state => ((PeerConnection)state!).Close(TimeoutReason), connection);
            string localAddress = SendReport(connection, request);
            (PeerDiscoveryReport? response, string failure) = ReceiveReport(connection);
            if (connection.PeerIdentity is { IsFromUnsupportedRelease: true })
                return (null, HandshakeRefusal.UnsupportedRelease.Text);
            return (response, response is null ? failure : localAddress);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException or OperationCanceledException)
        {
            return (null, token.IsCancellationRequested ? TimeoutReason : e.Message);
        }
    }

    /// <summary>Responds to a probe. Returns why the connection was closed, or an empty string if it ended normally.</summary>
    public string ServeProbe(PeerConnection connection)
    {
        (PeerDiscoveryReport? request, string failure) = ReceiveReport(connection);
        if (request is null)
            return failure;
        PeerDiscoveryReport? response = options.DiscoveryHandler!.RespondToProbe(request, GetAdvertisedAddress(connection));
        if (connection.PeerIdentity is { IsFromUnsupportedRelease: true })
        {
            HandshakeRefusal.Send(connection, connection.Format, HandshakeRefusal.UnsupportedRelease.Text);
            return HandshakeRefusal.UnsupportedRelease.Text;
        }
        if (response is not null)
            SendReport(connection, response);
        return "";
    }

    private string SendReport(PeerConnection connection, PeerDiscoveryReport report)
    {
        string localAddress = GetAdvertisedAddress(connection);
        OutgoingFrameBuffer frames = new(connection.Format);
        frames.AddFrame(
            FrameKind.DiscoveryReport,
            PeerDiscoveryReportCodec.Encode(
                report with { AdvertisedAddress = report.AdvertisedAddress.Length > 0 ? report.AdvertisedAddress : localAddress }));
        connection.Send(frames.WrittenMemory.Span);
        return localAddress;
    }

    private (PeerDiscoveryReport? Report, string Failure) ReceiveReport(PeerConnection connection)
    {
        using ConnectionDeadlineTimer deadlineTimer = new ConnectionDeadlineTimer(
            options.Clock, connection, options.HandshakeTimeout, TimeoutReason).Start();
        FrameReadStatus status = FrameReader.Read(
            connection, connection.Format, PeerDiscoveryReportCodec.ReportBytesMax, out FrameKind kind, out byte[] body);
        return (status, kind) switch
        {
            (FrameReadStatus.Done, FrameKind.DiscoveryReport)
                when PeerDiscoveryReportCodec.Decode(body) is { AdvertisedAddress.Length: > 0 } report =>
                (report, ""),
            (FrameReadStatus.Done, FrameKind.Refusal) => (null, HandshakeRefusal.DecodeText(body)),
            (FrameReadStatus.Done, _) => (null, FrameReader.DescribeFailure(FrameReadStatus.Malformed)),
            _ => (null, FrameReader.DescribeFailure(status)),
        };
    }

    private string GetAdvertisedAddress(PeerConnection connection) => options.AdvertisedAddress.Length > 0 ? options.AdvertisedAddress
        : connection.LocalAddress is { } localAddress && MemberEndPoint.IsValid(localAddress) ? MemberEndPoint.Format(localAddress)
        : throw new IOException("this replica does not know its own address: set Address, or OwnAddress on its connection provider");
}

using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Detects two processes with the same member ID, as after settings were copied. The process that responds at the member's recorded address is the
/// member. The other is rejected, so that the two do not keep displacing each other's connections.
/// </summary>
/// <remarks>
/// Each process has a random number (<see cref="MemberIdentityInfo.ProcessInstanceId"/>). A restarted member has a new one too, so the recorded
/// address is probed, and the dialer is accepted unless another process responds there. A dialer without a statement is accepted. With
/// <c>Peers</c>, a process must be at the known address, because a copy from another deployment may dial while the member restarts.
/// </remarks>
/// <param name="options">The transport's options.</param>
/// <param name="connector">Opens the probing connection.</param>
/// <param name="findPeer">Returns a peer's recorded address, and the process number on the open connection to it (0 if there is none).</param>
internal sealed class DuplicateMemberDetector(
    TcpTransportOptions options, PeerConnector connector, Func<NodeId, (EndPoint Address, long Run)?> findPeer)
{
    /// <summary>Returns why a dialer is not the member that it claims to be, or null if it may be.</summary>
    public HandshakeRefusal? RefuseIfDuplicate(HandshakeRequest hello, string remoteAddress, CancellationToken stopping)
    {
        bool needsCheck = hello.Purpose is ConnectionPurpose.Messages or ConnectionPurpose.UrgentMessages or ConnectionPurpose.Snapshot;
        if (!needsCheck || hello.IdentityInfo is not { } claimedIdentity || findPeer(hello.From) is not ({ } recordedAddress, var knownInstanceId)
            || knownInstanceId == claimedIdentity.ProcessInstanceId)
            return null;
        bool advertisesDifferentAddress = options.DiscoveryHandler is not null && hello.AdvertisedAddress != MemberEndPoint.Format(recordedAddress);
        if (knownInstanceId == 0 && !advertisesDifferentAddress)
            return null;
        HandshakeRefusal? refusalIfUnconfirmed = advertisesDifferentAddress
            ? new(
                $"member {hello.From} is known at {recordedAddress}, and this process does not respond there; it is accepted at another address once "
                + "its own discovery (Peers) leads to this cluster", HandshakeRefusalCode.NotAPeer)
            : null;

        // Use half the timeout, because the dialer is waiting for its own handshake meanwhile.
        using CancellationTokenSource timeoutSource = new(options.HandshakeTimeout / 2, options.Clock);
        using CancellationTokenSource linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(timeoutSource.Token, stopping);
        try
        {
            (PeerConnection? connection, _) = connector.Connect(
                hello.From, recordedAddress, ConnectionPurpose.Presence, linkedCancellation.Token, claimedAddress: remoteAddress);
            using PeerConnection? ownedConnection = connection;
            if (connection?.PeerIdentity is not { } existingIdentity)
                return refusalIfUnconfirmed;
            if (!IdentityConflictDetector.ClaimSameMemberId(
                (hello.From, existingIdentity.ProcessInstanceId), (hello.From, claimedIdentity.ProcessInstanceId)))
                return null;
            OutgoingFrameBuffer frames = new(connection.Format);
            MemberIdentityInfo.AddFrame(frames, claimedIdentity);
            connection.Send(frames.WrittenMemory.Span);

            return new($"two processes say that they are member {hello.From}, one at {recordedAddress} and one that connects from "
                + $"{ConnectionLogger.HostOf(remoteAddress)}; {IdentityConflictDetector.DuplicateMemberAdvice}",
                HandshakeRefusalCode.DuplicateMember);
        }
        catch (Exception e) when (e is IOException or SocketException or OperationCanceledException && !stopping.IsCancellationRequested)
        {
            return refusalIfUnconfirmed;
        }
    }

    /// <summary>
    /// After another member's presence check, waits for its report of a duplicate. None is sent if this process has merely restarted.
    /// </summary>
    public void WaitForDuplicateReport(PeerConnection connection, HandshakeRequest hello)
    {
        using ConnectionDeadlineTimer deadlineTimer = new ConnectionDeadlineTimer(
            options.Clock, connection, options.HandshakeTimeout, "the duplicate check timed out").Start();
        FrameReadStatus status = FrameReader.Read(connection, connection.Format, HandshakeRequest.BodyBytesMax, out FrameKind kind, out _);
        if ((status, kind) == (FrameReadStatus.Done, FrameKind.IdentityUpdate))
            options.IdentityTracker?.ReportDuplicateMemberId(
                $"the other one connects to member {hello.From} from {ConnectionLogger.HostOf(hello.AdvertisedAddress)}");
    }
}

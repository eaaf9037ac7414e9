using System.Collections.Concurrent;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Sends membership requests as datagrams, and repeats each one until its response arrives. Thread-safe.</summary>
/// <param name="handshake">Knows whether the other member is reachable.</param>
/// <param name="send">Sends a datagram.</param>
/// <param name="firstRequestId">Differs between processes, so that no response to an earlier process is mistaken for a current one.</param>
internal sealed class DatagramMembershipClient(DatagramHandshake handshake, Action<NodeId, ControlDatagram> send, long firstRequestId)
{
    private readonly ConcurrentDictionary<long, PendingRequest> _pendingRequests = new();
    private long _lastRequestId = firstRequestId;
    private volatile bool _isClosed;

    /// <inheritdoc cref="IMembershipForwarder.SendMembershipRequestAsync"/>
    public async Task<MembershipCallResult> SendAsync(NodeId member, MembershipRequest request, CancellationToken token)
    {
        DatagramPeer? peer = handshake.FindPeer(member);
        if (peer?.RecentStamp is not { } stamp)
            return new MembershipCallResult(null, MayHaveBeenDelivered: false, peer?.Rejection ?? "it does not respond");
        long id = Interlocked.Increment(ref _lastRequestId);
        PendingRequest pending = _pendingRequests[id] = new(member, new(ControlDatagramKind.MembershipRequest, id, stamp, request.Encode()), new());
        try
        {
            using CancellationTokenRegistration cancelRegistration =
                token.UnsafeRegister(static state => ((PendingRequest)state!).Abandon("the deadline passed"), pending);
            Transmit(pending);
            return await pending.Result.Task.InPlace();
        }
        finally
        {
            _pendingRequests.TryRemove(id, out _);
        }
    }

    public void OnResponse(NodeId from, ControlDatagram datagram)
    {
        if (_pendingRequests.TryGetValue(datagram.Id, out PendingRequest? pending) && pending.Member == from
            && MembershipResponse.Decode(datagram.Body.Span) is { } response)
        {
            pending.Result.TrySetResult(new MembershipCallResult(response, MayHaveBeenDelivered: true, ""));
        }
    }

    /// <summary>Repeats the pending requests, and ends those whose member has become unreachable.</summary>
    public void RepeatPendingRequests()
    {
        foreach (PendingRequest pending in _pendingRequests.Values)
            Transmit(pending);
    }

    /// <summary>Ends the pending requests, and all later ones.</summary>
    public void Close()
    {
        _isClosed = true;
        RepeatPendingRequests();
    }

    private void Transmit(PendingRequest pending)
    {
        if (_isClosed)
            pending.Abandon("this member is stopping");
        else if (handshake.FindPeer(pending.Member) is not { Rejection: null, IsSilent: false, DropsDatagrams: false })
            pending.Abandon("it has become unreachable");
        else
            send(pending.Member, pending.Datagram);
    }

    private sealed record PendingRequest(NodeId Member, ControlDatagram Datagram, TaskCompletionSource<MembershipCallResult> Result)
    {
        public void Abandon(string reason) => Result.TrySetResult(new MembershipCallResult(null, MayHaveBeenDelivered: true, reason));
    }
}

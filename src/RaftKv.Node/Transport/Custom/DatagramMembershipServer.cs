using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Executes the membership requests that arrive as datagrams, each at most once. Thread-safe.</summary>
/// <remarks>
/// A delayed copy of a request could otherwise undo a later change, such as the removal of the member that it added. A request is therefore executed
/// only while its stamp is recent, and is remembered for that long.
/// </remarks>
internal sealed class DatagramMembershipServer(CustomTransportOptions options, Action<NodeId, ControlDatagram> send)
{
    // Further requests are dropped, and their senders repeat them.
    private const int RememberedRequestsMax = 4096;

    private static readonly MembershipResponse Expired =
        new(MembershipResponseStatus.Unknown, NodeId.None, "", "The request was delayed too long, or the leader has restarted.");

    // The stamp may be an election timeout old when the request is first sent.
    private readonly TimeSpan _requestLifetime = options.RequestTimeout + options.ElectionTimeout;
    private readonly Lock _lock = new();

    // The response is null while the request is in flight.
    private readonly Dictionary<(NodeId From, long Id), (long Stamp, MembershipResponse? Response)> _requests = [];

    public void OnRequest(NodeId from, ControlDatagram datagram)
    {
        if (MembershipRequest.Decode(datagram.Body.Span) is not { } request)
            return;
        if (TryBegin(from, datagram, out MembershipResponse? earlierResponse))
            _ = ExecuteAsync(from, datagram, request);
        else if (earlierResponse is not null)
            Respond(from, datagram.Id, earlierResponse);
    }

    public void ForgetExpiredRequests()
    {
        lock (_lock)
        {
            foreach (((NodeId, long) key, (long stamp, MembershipResponse? response)) in _requests)
            {
                if (response is not null && !options.Stamps.IsWithin(stamp, _requestLifetime))
                    _requests.Remove(key);
            }
        }
    }

    private bool TryBegin(NodeId from, ControlDatagram datagram, out MembershipResponse? earlierResponse)
    {
        lock (_lock)
        {
            earlierResponse = null;
            if (_requests.TryGetValue((from, datagram.Id), out (long Stamp, MembershipResponse? Response) remembered))
                earlierResponse = remembered.Response;
            else if (!options.Stamps.IsWithin(datagram.ReceiverStamp, _requestLifetime))
                earlierResponse = Expired;
            else
                return _requests.Count < RememberedRequestsMax && _requests.TryAdd((from, datagram.Id), (datagram.ReceiverStamp, null));
            return false;
        }
    }

    private async Task ExecuteAsync(NodeId from, ControlDatagram datagram, MembershipRequest request)
    {
        NodeLog.ChangeAsked(options.Logger, options.Self, request.Group, from, request.Change.ToString());
        MembershipResponse response = await options.MembershipHandler.HandleRequestAsync(request).InPlace();
        lock (_lock)
            _requests[(from, datagram.Id)] = (datagram.ReceiverStamp, response);
        Respond(from, datagram.Id, response);
    }

    private void Respond(NodeId to, long requestId, MembershipResponse response) =>
        send(to, new ControlDatagram(ControlDatagramKind.MembershipResponse, requestId, ReceiverStamp: 0, response.Encode()));
}

namespace RaftKv.Leases;

/// <summary>Requests that another member forwarded in one datagram. They get one response.</summary>
internal sealed class ForwardedLeaseCallBatch
{
    private readonly LeaderLeaseResponse[] _responses;
    private readonly Action<IReadOnlyList<LeaderLeaseResponse>> _sendResponses;
    private int _pendingCount;

    public ForwardedLeaseCallBatch(List<LeaseRequest> requests, Action<IReadOnlyList<LeaderLeaseResponse>> sendResponses)
    {
        _responses = new LeaderLeaseResponse[requests.Count];
        _pendingCount = requests.Count;
        _sendResponses = sendResponses;
        Calls = [.. requests.Select((request, index) => new ForwardedLeaseCall(this, index, request))];
    }

    public IReadOnlyList<LeaseCall> Calls { get; }

    /// <summary>Whether the sender has repeated the requests or given up.</summary>
    public bool IsAbandonedBySender { get; set; }

    private void Complete(int index, in LeaderLeaseResponse response)
    {
        _responses[index] = response;
        if (Interlocked.Decrement(ref _pendingCount) == 0)
            _sendResponses(_responses);
    }

    private sealed class ForwardedLeaseCall(ForwardedLeaseCallBatch batch, int index, LeaseRequest request) : LeaseCall(request)
    {
        public override bool HasCallerStoppedWaiting => batch.IsAbandonedBySender;

        public override void Complete(in LeaderLeaseResponse response) => batch.Complete(index, response);
    }
}

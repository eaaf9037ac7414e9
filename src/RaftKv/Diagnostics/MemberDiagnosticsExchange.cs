using System.Collections.Concurrent;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Diagnostics;

/// <summary>
/// Requests diagnostic data from members, and responds to their requests. It uses datagrams, so it needs no leader and writes nothing.
/// </summary>
/// <param name="node">This member.</param>
/// <param name="collectFacts">Returns the facts that a request asks for. It may be slow, and must not throw.</param>
internal sealed class MemberDiagnosticsExchange(IRaftNode node, Func<DiagnosticsDatagram, MemberFacts> collectFacts)
{
    // The maximum number of requests served at once. Further requests are dropped, and their senders retry.
    private const int ConcurrentRequestsMax = 8;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(250);

    private readonly ConcurrentDictionary<long, PendingQuery> _pendingQueries = new();
    private readonly Lock _lock = new();
    private readonly HashSet<(NodeId Requester, long Number)> _requestsBeingServed = [];
    private bool _isHashing;

    /// <summary>Repeats a request until all expected members have responded, or the timeout expires.</summary>
    /// <param name="members">The members to query, which may include this one.</param>
    /// <param name="expectedMembers">The subset of members to wait for.</param>
    /// <param name="hashRevision">See <see cref="DiagnosticsDatagram.HashRevision"/>.</param>
    /// <param name="timeout">The timeout.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <param name="shouldKeepWaiting">Receives the members without a response after each timeout. True starts the timeout again.</param>
    /// <param name="leaseIds">See <see cref="DiagnosticsDatagram.LeaseIds"/>.</param>
    public async Task<List<MemberFacts>> QueryAsync(
        IReadOnlyList<NodeId> members, IReadOnlyList<NodeId> expectedMembers, long hashRevision, TimeSpan timeout,
        CancellationToken cancellationToken, Func<NodeId[], Task<bool>>? shouldKeepWaiting = null, long[]? leaseIds = null)
    {
        DiagnosticsDatagram request = new(node.DrawNumber(), hashRevision, null) { LeaseIds = leaseIds };
        PendingQuery pendingQuery = _pendingQueries[request.RequestId] = new PendingQuery(expectedMembers);
        try
        {
            NodeId[] missingMembers;
            do
            {
                await RepeatRequestAsync(members, pendingQuery, request, timeout, cancellationToken).InPlace();
                missingMembers = [.. expectedMembers.Where(member => !pendingQuery.Responses.ContainsKey(member))];
            }
            while (missingMembers.Length > 0 && shouldKeepWaiting is not null && await shouldKeepWaiting(missingMembers).InPlace());
            return [.. pendingQuery.Responses.Values.OrderBy(static facts => facts.Id)];
        }
        finally
        {
            _pendingQueries.TryRemove(request.RequestId, out _);
        }
    }

    /// <summary>Handles a datagram from another member.</summary>
    public void Receive(NodeId from, ReadOnlyMemory<byte> datagram)
    {
        if (DiagnosticsDatagram.Decode(datagram.Span) is not { } message)
            return;
        if (message.Facts is null)
            ScheduleResponse(from, message);
        else
            HandleResponse(from, message);
    }

    private async Task RepeatRequestAsync(
        IReadOnlyList<NodeId> members, PendingQuery pendingQuery, DiagnosticsDatagram request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        // The timeout counts retries instead of elapsed time, so that a pause of this process does not use it up.
        long retriesLeft = (long)(timeout / RetryInterval);
        TaskCompletionSource timedOut = new();
        using ITimer retryTimer = node.Time.CreateTimer(
            _ =>
            {
                if (Interlocked.Decrement(ref retriesLeft) > 0)
                    SendRequests(members, pendingQuery, request);
                else
                    timedOut.TrySetResult();
            },
            null, RetryInterval, RetryInterval);
        SendRequests(members, pendingQuery, request);
        await InPlaceTask.WhenAny(pendingQuery.Completion.Task, timedOut.Task).OrCanceled(cancellationToken).InPlace();
    }

    private void SendRequests(IReadOnlyList<NodeId> members, PendingQuery pendingQuery, DiagnosticsDatagram request)
    {
        foreach (NodeId member in members.Where(member => !pendingQuery.Responses.ContainsKey(member)))
        {
            if (member == node.Status.NodeId)
                ScheduleResponse(member, request);
            else
                node.SendDatagram(member, request.Encode());
        }
    }

    private void HandleResponse(NodeId from, DiagnosticsDatagram response)
    {
        if (response.Facts!.Id != from.Value || !_pendingQueries.TryGetValue(response.RequestId, out PendingQuery? pendingQuery))
            return;
        pendingQuery.Responses[from] = response.Facts;
        if (pendingQuery.ExpectedMembers.All(pendingQuery.Responses.ContainsKey))
            pendingQuery.Completion.TrySetResult();
    }

    // Collects the facts on a read thread, because connection and timer threads must not block on the disk.
    private void ScheduleResponse(NodeId requester, DiagnosticsDatagram request)
    {
        bool needsHash = request.HashRevision > 0;
        lock (_lock)
        {
            if (node.Status.StopReason is not null || _requestsBeingServed.Count == ConcurrentRequestsMax || (needsHash && _isHashing)
                || !_requestsBeingServed.Add((requester, request.RequestId)))
                return;
            _isHashing |= needsHash;
        }
        node.ContinueRead(() => Respond(requester, request));
    }

    private void Respond(NodeId requester, DiagnosticsDatagram request)
    {
        DiagnosticsDatagram response = request with { Facts = collectFacts(request) };
        lock (_lock)
        {
            _requestsBeingServed.Remove((requester, request.RequestId));
            _isHashing &= request.HashRevision <= 0;
        }
        if (requester == node.Status.NodeId)
            HandleResponse(requester, response);
        else if (response.Encode() is { Length: <= IRaftNode.DatagramBytesMax } datagram)
            node.SendDatagram(requester, datagram);
    }

    private sealed record PendingQuery(IReadOnlyList<NodeId> ExpectedMembers)
    {
        public ConcurrentDictionary<NodeId, MemberFacts> Responses { get; } = new();

        public TaskCompletionSource Completion { get; } = new();
    }
}

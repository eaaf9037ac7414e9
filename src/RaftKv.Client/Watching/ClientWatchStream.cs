using System.Threading.Channels;
using Grpc.Core;
using RaftKv.Client.Calls;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Watching;

/// <summary>The state of one watch stream to a server. The hub's lock guards it.</summary>
internal sealed class ClientWatchStream(EndpointConnection connection)
{
    private const long BroadcastWatchId = -1;

    // Between two writes, this holds at most one create and one cancel request per watch.
    private readonly Channel<WatchRequest> _outgoingRequests = Channel.CreateUnbounded<WatchRequest>(
        new UnboundedChannelOptions { SingleReader = true });
    private readonly Dictionary<long, RemoteWatch> _watches = [];

    // The pending create requests. A rejection carries no watch ID, so responses are matched by their order.
    private readonly Queue<long> _pendingCreateIds = [];
    private long _lastWatchId;

    /// <summary>The requests to send.</summary>
    public ChannelReader<WatchRequest> OutgoingRequests => _outgoingRequests.Reader;

    /// <summary>Creates the watch at the server, from the next revision that it needs.</summary>
    public void CreateWatch(RemoteWatch watch)
    {
        watch.IdOnCurrentStream = ++_lastWatchId;
        _watches.Add(watch.IdOnCurrentStream, watch);
        _pendingCreateIds.Enqueue(watch.IdOnCurrentStream);
        _outgoingRequests.Writer.TryWrite(new WatchRequest { CreateRequest = watch.BuildCreateRequest(watch.IdOnCurrentStream) });
    }

    /// <summary>Cancels the watch at the server. Responses that are still in flight for it are ignored.</summary>
    public void CancelWatch(RemoteWatch watch)
    {
        if (_watches.Remove(watch.IdOnCurrentStream))
            _outgoingRequests.Writer.TryWrite(new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = watch.IdOnCurrentStream } });
        watch.IdOnCurrentStream = 0;
    }

    /// <summary>Completes the request queue.</summary>
    public void Close() => _outgoingRequests.Writer.TryComplete();

    /// <summary>Routes a response to its watch.</summary>
    /// <returns>A watch that has ended or that needs a stream with a new token, otherwise null.</returns>
    /// <exception cref="RpcException">The token has expired, and no earlier watch runs on this stream.</exception>
    public (RemoteWatch Watch, bool NeedsToken)? RouteResponseToWatch(WatchResponse response)
    {
        long id = response.WatchId;
        if (response.Created)
        {
            id = _pendingCreateIds.Dequeue();
            if (!response.Canceled)
                return null;
        }
        else if (id == BroadcastWatchId && !response.Canceled)
        {
            // Progress applies only to the watches that the server had created when it sent the notification.
            long firstPendingId = _pendingCreateIds.TryPeek(out long oldestId) ? oldestId : long.MaxValue;
            foreach (RemoteWatch createdWatch in _watches.Values.Where(createdWatch => createdWatch.IdOnCurrentStream < firstPendingId))
                createdWatch.HandleResponse(response);
            return null;
        }
        if (!_watches.TryGetValue(id, out RemoteWatch? watch))
            return null;
        if (response.Canceled)
            return (watch, !TryEndWatch(watch, response));
        watch.HandleResponse(response);
        if (watch.IsBufferFull)
        {
            CancelWatch(watch);
            if (!watch.TryPause())
                CreateWatch(watch);
        }
        return null;
    }

    // Returns false if the watch can continue with a new token.
    private bool TryEndWatch(RemoteWatch watch, WatchResponse response)
    {
        long id = watch.IdOnCurrentStream;
        _watches.Remove(id);
        watch.IdOnCurrentStream = 0;
        if (response.CompactRevision > 0)
        {
            watch.End(new CompactedException(watch.NextRevisionToBuffer, response.CompactRevision));
            return true;
        }
        // Such as "rpc error: code = PermissionDenied desc = etcdserver: permission denied".
        string reason = response.CancelReason;
        string statusDetail =
            reason[(reason.LastIndexOf("desc = ", StringComparison.Ordinal) is >= 0 and var start ? start + "desc = ".Length : 0)..];
        RpcException rejection = new(new Status(StatusCode.FailedPrecondition, statusDetail));
        RetryDecision decision = RpcErrorClassifier.Classify(rejection);
        if (decision.RetryMode == RetryMode.WithNewToken)
            return _watches.Keys.Any(otherWatchId => otherWatchId < id) ? false : throw rejection;
        watch.End(RetryingCallRunner.CreateException(connection, rejection, decision, mayHaveBeenApplied: false));
        return true;
    }
}

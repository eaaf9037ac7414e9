using System.Threading.Channels;
using Grpc.Core;
using RaftKv.Client.Calls;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Watching;

/// <summary>The state of one watch stream to a server. The hub's lock guards it.</summary>
/// <remarks>
/// <c>etcd grpc-proxy</c> assigns watch IDs of its own, and may respond to create requests in any order. So only one of them is in flight, until a
/// response shows that the server keeps the client's IDs.
/// </remarks>
internal sealed class ClientWatchStream(EndpointConnection connection)
{
    private const long BroadcastWatchId = -1;

    // Between two writes, this holds at most one create and one cancel request per watch.
    private readonly Channel<WatchRequest> _outgoingRequests = Channel.CreateUnbounded<WatchRequest>(
        new UnboundedChannelOptions { SingleReader = true });

    // All watches by the client's ID, and both IDs of those that the server has created.
    private readonly Dictionary<long, RemoteWatch> _watches = [];
    private readonly Dictionary<long, long> _clientIdsByServerId = [];
    private readonly Dictionary<long, long> _serverIdsByClientId = [];

    // The create requests in flight. A rejection carries no watch ID, so responses are matched by their order.
    private readonly Queue<long> _pendingCreateIds = [];
    private readonly Queue<WatchCreateRequest> _unsentCreates = [];
    private long _lastWatchId;
    private long _pingId;
    private bool _keepsClientIds;
    private bool _isRaftKvServer;
    private bool _wasPingRejected;

    /// <summary>The requests to send.</summary>
    public ChannelReader<WatchRequest> OutgoingRequests => _outgoingRequests.Reader;

    /// <summary>Creates the watch at the server, from the next revision that it needs.</summary>
    public void CreateWatch(RemoteWatch watch)
    {
        watch.IdOnCurrentStream = ++_lastWatchId;
        _watches.Add(watch.IdOnCurrentStream, watch);
        _unsentCreates.Enqueue(watch.BuildCreateRequest(watch.IdOnCurrentStream));
        SendCreates();
    }

    /// <summary>Cancels the watch at the server, once it has been created. Responses that are still in flight for it are ignored.</summary>
    public void CancelWatch(RemoteWatch watch)
    {
        if (Forget(watch) is { } serverId)
            SendCancel(serverId);
    }

    /// <summary>Makes the server respond, by creating a watch that is canceled at once. Returns false if no response is due.</summary>
    /// <remarks>A progress request would not do: etcd ignores it while a watch waits for the next revision, and its proxy always does.</remarks>
    public bool TryPing()
    {
        // etcd logs a warning for each use of an expired token.
        if (_watches.Count == 0 || (_wasPingRejected && !_isRaftKvServer))
            return false;
        if (_pendingCreateIds.Count == 0)
        {
            _unsentCreates.Enqueue(_watches.Values.First().BuildPingRequest(_pingId = ++_lastWatchId));
            SendCreates();
        }
        return true;
    }

    /// <summary>Completes the request queue.</summary>
    public void Close() => _outgoingRequests.Writer.TryComplete();

    /// <summary>Routes a response to its watch.</summary>
    /// <returns>A watch that has ended or that needs a stream with a new token, otherwise null.</returns>
    /// <exception cref="RpcException">The token has expired, and no earlier watch runs on this stream.</exception>
    public (RemoteWatch Watch, bool NeedsToken)? RouteResponseToWatch(WatchResponse response)
    {
        if (response.Created)
            return HandleCreateResponse(response) is { } rejectedWatch ? (rejectedWatch, !TryEndWatch(rejectedWatch, response)) : null;
        if (response is { WatchId: BroadcastWatchId, Canceled: false })
        {
            // Only RaftKv reports progress without a request. It applies only to the watches that the server had created by then.
            _isRaftKvServer = true;
            foreach (long createdId in _serverIdsByClientId.Keys)
                _watches[createdId].HandleResponse(response);
            return null;
        }
        if (!_clientIdsByServerId.TryGetValue(response.WatchId, out long id))
            return null;
        RemoteWatch watch = _watches[id];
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

    // Returns the watch if the server has rejected it.
    private RemoteWatch? HandleCreateResponse(WatchResponse response)
    {
        long id = _pendingCreateIds.Dequeue();
        _keepsClientIds |= !response.Canceled && response.WatchId == id;
        _wasPingRejected |= response.Canceled && id == _pingId;
        SendCreates();
        RemoteWatch? watch = _watches.GetValueOrDefault(id);
        if (response.Canceled)
            return watch;
        if (watch is null)
            SendCancel(response.WatchId);
        else
            (_clientIdsByServerId[response.WatchId], _serverIdsByClientId[id]) = (id, response.WatchId);
        return null;
    }

    private void SendCreates()
    {
        while ((_keepsClientIds || _pendingCreateIds.Count == 0) && _unsentCreates.TryDequeue(out WatchCreateRequest? request))
        {
            _pendingCreateIds.Enqueue(request.WatchId);
            _outgoingRequests.Writer.TryWrite(new WatchRequest { CreateRequest = request });
        }
    }

    private void SendCancel(long serverId) => _outgoingRequests.Writer.TryWrite(new WatchRequest { CancelRequest = new() { WatchId = serverId } });

    // Returns the server's ID of the watch, or null if the server has not created it.
    private long? Forget(RemoteWatch watch)
    {
        (long id, watch.IdOnCurrentStream) = (watch.IdOnCurrentStream, 0);
        _watches.Remove(id);
        return _serverIdsByClientId.Remove(id, out long serverId) && _clientIdsByServerId.Remove(serverId) ? serverId : null;
    }

    // Returns false if the watch can continue with a new token.
    private bool TryEndWatch(RemoteWatch watch, WatchResponse response)
    {
        long id = watch.IdOnCurrentStream;
        Forget(watch);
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

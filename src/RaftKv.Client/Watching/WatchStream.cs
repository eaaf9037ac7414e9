using System.Threading.Channels;
using Grpc.Core;
using RaftKv.Client.Calls;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Watching;

/// <summary>What one server was asked to watch, on one stream. The hub's lock guards it.</summary>
internal sealed class WatchStream(Connection at)
{
    private const long AllWatches = -1;

    // Holds at most a creation and a cancellation for each watch between two writes.
    private readonly Channel<WatchRequest> _requests = Channel.CreateUnbounded<WatchRequest>(new UnboundedChannelOptions { SingleReader = true });
    private readonly Dictionary<long, RemoteWatch> _watches = [];

    // Servers answer in this order; a refusal does not say what it refuses.
    private readonly Queue<long> _asked = [];
    private long _lastId;

    /// <summary>What is to be sent.</summary>
    public ChannelReader<WatchRequest> Requests => _requests.Reader;

    /// <summary>Has the server watch from the next revision that is lacking.</summary>
    public void Create(RemoteWatch watch)
    {
        watch.Id = ++_lastId;
        _watches.Add(watch.Id, watch);
        _asked.Enqueue(watch.Id);
        _requests.Writer.TryWrite(new WatchRequest { CreateRequest = watch.Request(watch.Id) });
    }

    /// <summary>Has the server forget a watch. What it has sent by then is passed over.</summary>
    public void Cancel(RemoteWatch watch)
    {
        if (_watches.Remove(watch.Id))
            _requests.Writer.TryWrite(new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = watch.Id } });
        watch.Id = 0;
    }

    /// <summary>Nothing more is sent.</summary>
    public void Close() => _requests.Writer.TryComplete();

    /// <summary>Gives the answer of the server to whom it is for.</summary>
    /// <returns>A watch that has ended, or that needs a stream with another token; else null.</returns>
    /// <exception cref="RpcException">The token has run out, and the server follows no watch on this stream.</exception>
    public (RemoteWatch Watch, bool NeedsToken)? Handle(WatchResponse response)
    {
        long id = response.WatchId;
        if (response.Created)
        {
            id = _asked.Dequeue();
            if (!response.Canceled)
                return null;
        }
        else if (id == AllWatches && !response.Canceled)
        {
            // Of those that the server had when it said so.
            long unknown = _asked.TryPeek(out long first) ? first : long.MaxValue;
            foreach (RemoteWatch known in _watches.Values.Where(known => known.Id < unknown))
                known.Receive(response);
            return null;
        }
        if (!_watches.TryGetValue(id, out RemoteWatch? watch))
            return null;
        if (response.Canceled)
            return (watch, !TryEnd(watch, response));
        watch.Receive(response);
        if (watch.IsFull)
        {
            Cancel(watch);
            if (!watch.Pause())
                Create(watch);
        }
        return null;
    }

    // False when it may go on with another token.
    private bool TryEnd(RemoteWatch watch, WatchResponse response)
    {
        long id = watch.Id;
        _watches.Remove(id);
        watch.Id = 0;
        if (response.CompactRevision > 0)
        {
            watch.End(new CompactedException(watch.Next, response.CompactRevision));
            return true;
        }
        // Such as "rpc error: code = PermissionDenied desc = etcdserver: permission denied".
        string reason = response.CancelReason;
        string text = reason[(reason.LastIndexOf("desc = ", StringComparison.Ordinal) is >= 0 and var start ? start + "desc = ".Length : 0)..];
        RpcException refused = new(new Status(StatusCode.FailedPrecondition, text));
        Verdict verdict = Failures.Judge(refused);
        if (verdict.Retry == Retry.WithToken)
            return _watches.Keys.Any(earlier => earlier < id) ? false : throw refused;
        watch.End(CallRunner.Failure(at, refused, verdict, mayHaveHappened: false));
        return true;
    }
}

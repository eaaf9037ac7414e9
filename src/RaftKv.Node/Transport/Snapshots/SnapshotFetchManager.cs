using System.Net;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The snapshot fetches in flight, at most one for each group.</summary>
internal sealed class SnapshotFetchManager(
    TcpTransportOptions options, WorkerPool workerPool, PeerConnector connector, Func<NodeId, EndPoint?> addressOf) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly SortedList<GroupId, CancellationTokenSource> _fetchCancellationByGroup = [];
    private readonly SnapshotStallTimeoutTracker _stallTimeouts = new(options.SnapshotStallTimeout);
    private bool _disposed;

    public void StartFetch(GroupId group, SnapshotOrder fetchRequest, ISnapshotSink sink)
    {
        lock (_lock)
        {
            CancelFetch(group);
            if (!_disposed)
            {
                CancellationTokenSource cancellation = new();
                _fetchCancellationByGroup.Add(group, cancellation);
                SnapshotFetcher fetcher = new(options, connector, group, fetchRequest, sink, addressOf, _stallTimeouts);
                workerPool.Enqueue(() => Run(group, fetcher, cancellation));
                return;
            }
        }
        sink.Abort("the transport has stopped");
    }

    public void CancelFetch(GroupId group)
    {
        lock (_lock)
        {
            if (_fetchCancellationByGroup.Remove(group, out CancellationTokenSource? cancellation))
                cancellation.Cancel();
        }
    }

    /// <summary>Cancels all fetches. They end on their own threads.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _disposed = true;
            foreach (CancellationTokenSource cancellation in _fetchCancellationByGroup.Values)
                cancellation.Cancel();
            _fetchCancellationByGroup.Clear();
        }
    }

    private void Run(GroupId group, SnapshotFetcher fetcher, CancellationTokenSource cancellation)
    {
        fetcher.Run(cancellation.Token);
        lock (_lock)
        {
            if (_fetchCancellationByGroup.TryGetValue(group, out CancellationTokenSource? currentCancellation) && currentCancellation == cancellation)
                _fetchCancellationByGroup.Remove(group);
        }
    }
}

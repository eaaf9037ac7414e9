using System.Net;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The snapshot fetches in flight, at most one for each group.</summary>
internal sealed class SnapshotFetches(
    TcpTransportOptions options, WorkerPool threads, Connector connector, Func<NodeId, EndPoint?> addressOf) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly SortedList<GroupId, CancellationTokenSource> _cancellations = [];
    private readonly StallTimeouts _timeouts = new(options.SnapshotStallTimeout);
    private bool _disposed;

    public void Start(GroupId group, SnapshotOrder order, ISnapshotSink sink)
    {
        lock (_lock)
        {
            Stop(group);
            if (!_disposed)
            {
                CancellationTokenSource stop = new();
                _cancellations.Add(group, stop);
                SnapshotFetch fetch = new(options, connector, group, order, sink, addressOf, _timeouts);
                threads.Add(() => Run(group, fetch, stop));
                return;
            }
        }
        sink.Abort("the transport has stopped");
    }

    public void Stop(GroupId group)
    {
        lock (_lock)
        {
            if (_cancellations.Remove(group, out CancellationTokenSource? stop))
                stop.Cancel();
        }
    }

    /// <summary>Cancels all fetches. They end on their own threads.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _disposed = true;
            foreach (CancellationTokenSource stop in _cancellations.Values)
                stop.Cancel();
            _cancellations.Clear();
        }
    }

    private void Run(GroupId group, SnapshotFetch fetch, CancellationTokenSource stop)
    {
        fetch.Run(stop.Token);
        lock (_lock)
        {
            if (_cancellations.TryGetValue(group, out CancellationTokenSource? current) && current == stop)
                _cancellations.Remove(group);
        }
    }
}

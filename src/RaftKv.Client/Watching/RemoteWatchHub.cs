using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using RaftKv.Client.Calls;
using RaftKv.Client.Connections;
using RaftKv.Client.Messages;
using RaftKv.Client.Telemetry;
using RaftKv.Watch;

namespace RaftKv.Client.Watching;

/// <summary>All watches of a client. They share one stream for as long as its token lasts.</summary>
/// <remarks>
/// Servers look at a stream's token when a watch is created. Watches that run stay on their stream after it has run out: on a new one a quiet watch
/// would have to go on from its last change, which may be compacted by then. Later watches form a new group.
/// </remarks>
internal sealed class RemoteWatchHub(
    ConnectionSet connections, Login login, int bufferBytes, ClientMetrics metrics, ILogger log, CancellationToken stopping)
{
    // Guards the groups and their watches too.
    private readonly Lock _lock = new();
    private readonly Dictionary<RemoteWatch, WatchGroup> _groupOf = [];
    private readonly List<WatchGroup> _groups = [];
    private bool _isClosed;

    /// <summary>Delivers the changes of a range.</summary>
    /// <param name="range">The keys.</param>
    /// <param name="options">What is delivered.</param>
    /// <param name="from">The first revision.</param>
    /// <param name="cancellationToken">Ends it with <see cref="OperationCanceledException"/>.</param>
    public async IAsyncEnumerable<WatchBatch> FollowAsync(
        KeyRange range, WatchOptions options, Task<long> from, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        long next = await from.WaitAsync(cancellationToken).ConfigureAwait(false);
        // Servers refuse a range without keys, in which nothing ever changes.
        if (Interval.IsEmpty(range))
            await Task.Delay(Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false);
        RemoteWatch watch = new(range, options, next, bufferBytes);
        Join(watch);
        metrics.Watching(1);
        try
        {
            while (true)
                yield return await watch.ReadAsync(Resume, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            metrics.Watching(-1);
            Leave(watch);
        }
    }

    /// <summary>Ends all watches.</summary>
    public async Task CloseAsync()
    {
        Task running;
        lock (_lock)
        {
            _isClosed = true;
            running = Task.WhenAll([.. _groups.Select(group => group.CloseAsync(Closed()))]);
        }
        // However they end, nobody watches any more.
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static ObjectDisposedException Closed() => new(nameof(RaftKvClient));

    private void Join(RemoteWatch watch)
    {
        lock (_lock)
        {
            if (_isClosed)
                throw Closed();
            if (_groups is not [.., { IsRetired: false }])
            {
                _groups.RemoveAll(group => group.HasEnded);
                _groups.Add(new WatchGroup(_lock, connections, login, metrics, log, moveOn: Join, stopping));
            }
            (_groupOf[watch] = _groups[^1]).Add(watch);
        }
    }

    private void Leave(RemoteWatch watch)
    {
        lock (_lock)
        {
            if (_groupOf.Remove(watch, out WatchGroup? group))
                group.Remove(watch);
        }
    }

    private void Resume(RemoteWatch watch)
    {
        lock (_lock)
            _groupOf[watch].Resume(watch);
    }
}

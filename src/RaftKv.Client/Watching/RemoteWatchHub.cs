using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using RaftKv.Client.Calls;
using RaftKv.Client.Connections;
using RaftKv.Client.Messages;
using RaftKv.Client.Telemetry;
using RaftKv.Watch;

namespace RaftKv.Client.Watching;

/// <summary>All watches of a client. They share one stream until its token expires.</summary>
/// <remarks>
/// Servers check a stream's token only when a watch is created. So running watches stay on their stream after the token expires, and new watches form
/// a new group. Moving an idle watch would resume it from its last event, which may be compacted by then.
/// </remarks>
internal sealed class RemoteWatchHub(
    EndpointBalancer balancer, ClientAuthenticator authenticator, int bufferBytesMax, ClientMetrics metrics, ILogger log,
    CancellationToken clientClosedToken)
{
    // Also guards the groups and their watches.
    private readonly Lock _lock = new();
    private readonly Dictionary<RemoteWatch, SharedStreamWatchGroup> _groupByWatch = [];
    private readonly List<SharedStreamWatchGroup> _groups = [];
    private readonly TaskCompletionSource _closedSignal = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Delivers the changes of a range.</summary>
    /// <param name="range">The keys.</param>
    /// <param name="options">The watch's options.</param>
    /// <param name="startRevisionTask">The first revision.</param>
    /// <param name="cancellationToken">Ends the watch with <see cref="OperationCanceledException"/>.</param>
    public async IAsyncEnumerable<WatchBatch> WatchAsync(
        KeyRange range, WatchOptions options, Task<long> startRevisionTask, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        long firstRevision = await startRevisionTask.WaitAsync(cancellationToken).ConfigureAwait(false);
        // Servers reject an empty range. Nothing can change in it, so wait until the client closes. Joining then fails.
        if (EtcdKeyRange.IsEmpty(range))
            await _closedSignal.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        RemoteWatch watch = new(range, options, firstRevision, bufferBytesMax);
        AddToGroup(watch);
        metrics.AddActiveWatches(1);
        try
        {
            while (true)
                yield return await watch.ReadNextBatchAsync(ResumeWatch, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            metrics.AddActiveWatches(-1);
            RemoveFromGroup(watch);
        }
    }

    /// <summary>Ends all watches.</summary>
    public async Task CloseAsync()
    {
        Task closeGroupsTask;
        lock (_lock)
        {
            _closedSignal.TrySetResult();
            closeGroupsTask = Task.WhenAll([.. _groups.Select(group => group.CloseAsync(ClosedError()))]);
        }
        // Ignore the streams' failures, because the watches have already ended.
        await closeGroupsTask.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static ObjectDisposedException ClosedError() => new(nameof(RaftKvClient));

    private void AddToGroup(RemoteWatch watch)
    {
        lock (_lock)
        {
            if (_closedSignal.Task.IsCompleted)
                throw ClosedError();
            if (_groups is not [.., { IsDraining: false }])
            {
                _groups.RemoveAll(group => group.HasEnded);
                _groups.Add(new SharedStreamWatchGroup(_lock, balancer, authenticator, metrics, log, moveToNewGroup: AddToGroup, clientClosedToken));
            }
            (_groupByWatch[watch] = _groups[^1]).Add(watch);
        }
    }

    private void RemoveFromGroup(RemoteWatch watch)
    {
        lock (_lock)
        {
            if (_groupByWatch.Remove(watch, out SharedStreamWatchGroup? group))
                group.Remove(watch);
        }
    }

    private void ResumeWatch(RemoteWatch watch)
    {
        lock (_lock)
            _groupByWatch[watch].Resume(watch);
    }
}

using System.Runtime.CompilerServices;
using RaftKv.Machine;

namespace RaftKv.Watch;

/// <summary>
/// Delivers the changes of a range to one consumer, which pulls them at its own pace. Nothing is queued, so a slow consumer uses no memory and misses
/// nothing.
/// </summary>
internal sealed class ChangeFeed(WatchHub hub, RevisionSignal revisionSignal, TimeProvider time, KeyRange keyRange, WatchOptions options)
{
    // Fixed when the watch is created, so that changes made before the enumeration starts are not missed.
    private readonly long _fromRevision = options.FromRevision == 0 ? revisionSignal.Revision + 1 : options.FromRevision;

    /// <param name="cancellationToken">Ends the feed with <see cref="OperationCanceledException"/>.</param>
    /// <exception cref="CompactedException">The next revision is no longer in the history.</exception>
    public async IAsyncEnumerable<WatchBatch> FollowAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Watcher watcher = new(keyRange, options, _fromRevision);
        hub.Register(watcher);
        options.ProgressDemand?.Raised += ResumeProgress;
        try
        {
            while (true)
            {
                if (await hub.WaitForChangesAsync(watcher, cancellationToken).ConfigureAwait(false) is { } closeReason)
                    throw closeReason;
                long storeRevision = revisionSignal.Revision;
                WatchBatch batch = await ReadAsync(watcher, cancellationToken).ConfigureAwait(false);
                if (batch.Events.Count > 0 || (options.ReportsProgress && watcher.NextRevision > storeRevision))
                    yield return batch;
                cancellationToken.ThrowIfCancellationRequested();
            }
        }
        finally
        {
            options.ProgressDemand?.Raised -= ResumeProgress;
            hub.Unregister(watcher);
        }

        void ResumeProgress() => hub.ResumeProgress(watcher);
    }

    // While the member's state is being rebuilt, waits and then resumes at the same revision.
    private async ValueTask<WatchBatch> ReadAsync(Watcher watcher, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return hub.Read(watcher);
            }
            catch (RaftKvException failure) when (failure.Error == RaftKvError.Repairing)
            {
                if (await revisionSignal.DelayAsync(WatchHub.RetryDelayDuringRebuild, time).ConfigureAwait(false) is { } closeReason)
                    throw closeReason;
                cancellationToken.ThrowIfCancellationRequested();
            }
        }
    }
}

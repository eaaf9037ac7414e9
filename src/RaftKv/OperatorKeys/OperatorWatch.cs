using System.Runtime.CompilerServices;
using RaftKv.Watch;

namespace RaftKv.Operations;

/// <summary>An operator's watch. An application's member runs it on its store, and for servers the tool runs it on a client.</summary>
internal static class OperatorWatch
{
    /// <summary>Yields an empty batch with the revision before the first one to deliver, and then the changes.</summary>
    /// <param name="store">The store.</param>
    /// <param name="range">The keys.</param>
    /// <param name="fromRevision">The first revision to deliver, or 0 for the next one.</param>
    /// <param name="cancellationToken">Ends the watch.</param>
    public static async IAsyncEnumerable<WatchBatch> FollowAsync(
        IKeyValueStore store, KeyRange range, long fromRevision, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        long currentRevision = (await store.RangeAsync(KeyRange.Single(range.Start), new RangeOptions { CountOnly = true }, cancellationToken)
            .ConfigureAwait(false)).Revision;
        // Such a revision is a typing error or another cluster's, and the watch would be silent about all changes until then.
        if (fromRevision > currentRevision + 1)
            throw new FutureRevisionException(fromRevision, currentRevision);
        WatchOptions options = new() { FromRevision = fromRevision == 0 ? currentRevision + 1 : fromRevision, RequiresLeader = true };
        yield return new WatchBatch { Revision = options.FromRevision - 1, Events = [] };
        await foreach (WatchBatch batch in store.WatchAsync(range, options, cancellationToken).ConfigureAwait(false))
            yield return batch;
    }
}

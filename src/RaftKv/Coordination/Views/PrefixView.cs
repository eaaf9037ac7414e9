using System.Runtime.CompilerServices;

namespace RaftKv.Coordination;

/// <summary>
/// An in-memory copy of the JSON values under a key prefix, kept up to date by a watch. Use it for data that is read far more often than it is
/// written. Reads are local. While the cluster is unavailable, the view keeps its last known values.
/// </summary>
public sealed class PrefixView<T> : IAsyncDisposable
{
    private readonly WatchedRangeCache<PrefixSnapshot<T>> _rangeCache;

    internal PrefixView(WatchedRangeCache<PrefixSnapshot<T>> rangeCache) => _rangeCache = rangeCache;

    /// <summary>The latest values, all from the same revision.</summary>
    /// <exception cref="RaftKvException">The watch failed permanently, so the view can no longer be updated.</exception>
    /// <exception cref="ObjectDisposedException">The view or its store was closed.</exception>
    public PrefixSnapshot<T> Current => _rangeCache.WatchEndReason is { } endReason ? throw endReason : _rangeCache.Current;

    /// <summary>Yields the current values, and then the values after each change. Changes in quick succession may be combined.</summary>
    /// <param name="cancellationToken">Ends the enumeration with <see cref="OperationCanceledException"/>.</param>
    /// <inheritdoc cref="Current" path="/exception"/>
    public async IAsyncEnumerable<PrefixSnapshot<T>> FollowAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        long lastChangeRevision = -1;
        await foreach (PrefixSnapshot<T> snapshot in _rangeCache.StreamSnapshotsAsync(cancellationToken).ConfigureAwait(false))
        {
            if (snapshot.LastChangeRevision != lastChangeRevision)
                yield return snapshot;
            lastChangeRevision = snapshot.LastChangeRevision;
        }
    }

    /// <summary>Waits until the view includes a revision, such as the revision of your own write, and returns its values.</summary>
    /// <param name="revision">
    /// The revision. With a client, a revision that changed nothing under the prefix is reached when the server next reports progress.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <inheritdoc cref="Current" path="/exception"/>
    public async Task<PrefixSnapshot<T>> WaitAsync(long revision, CancellationToken cancellationToken = default) =>
        await _rangeCache.StreamSnapshotsAsync(cancellationToken).FirstAsync(snapshot => snapshot.Revision >= revision, cancellationToken).InPlace();

    /// <summary>Stops updating the view.</summary>
    public ValueTask DisposeAsync() => _rangeCache.StopAsync();
}

using System.Collections.Immutable;

namespace RaftKv.Client;

/// <summary>
/// An in-memory copy of a key range, kept up to date by a watch. Use it for data that is read far more often than it is written. Reads are local.
/// While the cluster is unavailable, the mirror keeps its last known values.
/// </summary>
/// <remarks>It works with any <see cref="IKeyValueStore"/>. The whole range is held in memory.</remarks>
public sealed class Mirror : IAsyncDisposable
{
    private readonly WatchedRangeCache<MirrorView> _cache;

    private Mirror(WatchedRangeCache<MirrorView> cache) => _cache = cache;

    /// <summary>The latest values, all from the same revision.</summary>
    /// <exception cref="RaftKvException">The store has ended the watch, for example for lack of permissions, so the view would be stale.</exception>
    /// <exception cref="ObjectDisposedException">The store was closed while the mirror was following it.</exception>
    public MirrorView Present => _cache.Failure is { } failure ? throw failure : _cache.Current;

    /// <summary>Completes when the mirror is closed or has failed. After a failure, <see cref="Present"/> throws the reason.</summary>
    public Task Completion => _cache.Completion;

    /// <summary>Reads a range and follows its changes.</summary>
    /// <param name="store">The store.</param>
    /// <param name="range">The keys.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftKvException">The range could not be read.</exception>
    public static async Task<Mirror> OpenAsync(IKeyValueStore store, KeyRange range, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(range);
        WatchedRangeCache<MirrorView> cache = new(store, range, ApplyUpdate, nameof(Mirror));
        await cache.StartAsync(cancellationToken).ConfigureAwait(false);
        return new Mirror(cache);
    }

    /// <summary>Yields the current view, and then the view after each change. Changes in quick succession may be combined.</summary>
    /// <param name="cancellationToken">Ends the enumeration with <see cref="OperationCanceledException"/>.</param>
    /// <exception cref="RaftKvException">The watch failed permanently, for example for lack of permissions.</exception>
    /// <exception cref="ObjectDisposedException">The mirror or its store was closed.</exception>
    public IAsyncEnumerable<MirrorView> FollowAsync(CancellationToken cancellationToken = default) => _cache.StreamSnapshotsAsync(cancellationToken);

    /// <summary>Waits until the mirror includes a revision, such as the revision of your own write, and returns its view.</summary>
    /// <inheritdoc cref="FollowAsync"/>
    /// <param name="revision">The revision.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <remarks>With a client, a revision that changed nothing in the range is reached when the server next reports progress.</remarks>
    public Task<MirrorView> WaitAsync(long revision, CancellationToken cancellationToken = default) =>
        WaitAsync(revision, requiresLeader: false, cancellationToken);

    /// <inheritdoc cref="WaitAsync(long, CancellationToken)"/>
    /// <param name="revision">The revision.</param>
    /// <param name="requiresLeader">Whether the wait fails without a leader, as with <see cref="Watch.WatchOptions.RequiresLeader"/>.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public Task<MirrorView> WaitAsync(long revision, bool requiresLeader, CancellationToken cancellationToken = default) =>
        _cache.WaitAsync(revision, requiresLeader, cancellationToken);

    /// <summary>Stops updating the mirror.</summary>
    public ValueTask DisposeAsync() => _cache.StopAsync();

    private static MirrorView ApplyUpdate(MirrorView? previousView, RangeUpdate update)
    {
        IImmutableDictionary<string, KeyValue> items =
            update.ReplacesAll ? ImmutableDictionary.Create<string, KeyValue>(StringComparer.Ordinal) : previousView!.Items;
        foreach ((string key, KeyValue? pair) in update.Changes)
            items = pair is null ? items.Remove(key) : items.SetItem(key, pair);
        return new MirrorView { Revision = update.Revision, Items = items };
    }
}

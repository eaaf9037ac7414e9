using System.Collections.Immutable;

namespace RaftKv.Client;

/// <summary>
/// A copy of a range in memory, kept up to date by a watch: for configuration, discovery and whatever else is read far more often than written.
/// Reading it asks nobody. While the cluster cannot be reached it shows what was known last.
/// </summary>
/// <remarks>Over any <see cref="IKeyValueStore"/>. The whole range is held in memory.</remarks>
public sealed class Mirror : IAsyncDisposable
{
    private readonly RangeFollower<MirrorView> _follower;

    private Mirror(RangeFollower<MirrorView> follower) => _follower = follower;

    /// <summary>The newest view. All of it belongs to one revision.</summary>
    /// <exception cref="RaftKvException">The store has ended the watch, for example for lack of permissions, so the view would be stale.</exception>
    /// <exception cref="ObjectDisposedException">The store was closed while the mirror was following it.</exception>
    public MirrorView Present => _follower.Failure is { } failure ? throw failure : _follower.Present;

    /// <summary>Completes when the mirror was closed, and also when it cannot go on: then <see cref="Present"/> throws the reason.</summary>
    public Task Completion => _follower.Completion;

    /// <summary>Reads a range and follows its changes.</summary>
    /// <param name="store">The store.</param>
    /// <param name="range">The keys.</param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <exception cref="RaftKvException">The range could not be read.</exception>
    public static async Task<Mirror> OpenAsync(IKeyValueStore store, KeyRange range, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(range);
        RangeFollower<MirrorView> follower = new(store, range, Apply, TimeProvider.System, nameof(Mirror));
        await follower.StartAsync(cancellationToken).ConfigureAwait(false);
        return new Mirror(follower);
    }

    /// <summary>Delivers the present view, then each newer one; the newest one if several followed each other quickly.</summary>
    /// <param name="cancellationToken">Ends it with <see cref="OperationCanceledException"/>.</param>
    /// <exception cref="RaftKvException">The store refuses to tell more.</exception>
    /// <exception cref="ObjectDisposedException">The mirror or its store was closed.</exception>
    public IAsyncEnumerable<MirrorView> FollowAsync(CancellationToken cancellationToken = default) => _follower.FollowAsync(cancellationToken);

    /// <summary>The first view that shows a revision, such as that of a write.</summary>
    /// <inheritdoc cref="FollowAsync"/>
    /// <param name="revision">The revision.</param>
    /// <param name="cancellationToken">Ends the wait with <see cref="OperationCanceledException"/>.</param>
    /// <remarks>A revision that changed nothing in the range is shown with the next one that did, or when the server reports progress.</remarks>
    public async Task<MirrorView> WaitAsync(long revision, CancellationToken cancellationToken = default)
    {
        await foreach (MirrorView view in FollowAsync(cancellationToken).ConfigureAwait(false))
        {
            if (view.Revision >= revision)
                return view;
        }
        return Present;
    }

    /// <summary>Ends following.</summary>
    public ValueTask DisposeAsync() => _follower.StopAsync();

    private static MirrorView Apply(MirrorView? before, IEnumerable<(string Key, KeyValue? Pair)> changes, long revision)
    {
        IImmutableDictionary<string, KeyValue> items = before?.Items ?? ImmutableDictionary.Create<string, KeyValue>(StringComparer.Ordinal);
        foreach ((string key, KeyValue? pair) in changes)
            items = pair is null ? items.Remove(key) : items.SetItem(key, pair);
        return new MirrorView { Revision = revision, Items = items };
    }
}

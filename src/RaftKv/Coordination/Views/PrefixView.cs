using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Logging;

namespace RaftKv.Coordination;

/// <summary>
/// An in-memory copy of the JSON values under a key prefix, kept up to date by a watch. Use it for data that is read far more often than it is
/// written. Reads are local. While the cluster is unavailable, the view keeps its last known values.
/// </summary>
public sealed class PrefixView<T> : IAsyncDisposable
{
    private readonly WatchedRangeCache<PrefixSnapshot<T>> _rangeCache;
    private readonly string _prefix;
    private readonly ILogger _logger;

    private PrefixView(IKeyValueStore store, string prefix, JsonTypeInfo<T> type, ILogger logger)
    {
        (_prefix, _logger) = (prefix, logger);
        bool isShared = Immutability.IsImmutableWhenDeserialized(type);
        _rangeCache = new(
            store,
            KeyRange.Prefix(prefix),
            (previous, update) => (previous ?? PrefixSnapshot<T>.Empty).Apply(
                update with { Changes = update.Changes.Select(change => (change.Key[prefix.Length..], change.Pair)) },
                (name, pair) => ViewItem<T>.Create(name, pair, type, isShared),
                LogUnreadable),
            nameof(PrefixView<>));
    }

    /// <summary>The latest values, all from the same revision.</summary>
    /// <remarks>
    /// A view that a host has registered loads in the background. Until it has loaded, this property throws <see cref="RaftKvError.NotOpen"/>. To
    /// wait for the first values, call <see cref="WaitAsync(long, CancellationToken)"/> with revision 0.
    /// </remarks>
    /// <exception cref="RaftKvException">The watch failed permanently, so the view can no longer be updated.</exception>
    /// <exception cref="ObjectDisposedException">The view or its store was closed.</exception>
    public PrefixSnapshot<T> Current => UnavailableReason is { } reason ? throw reason : _rangeCache.Current;

    /// <summary>Why the view has no current values, or null if it has them.</summary>
    internal Exception? UnavailableReason => _rangeCache.WatchEndReason ?? (_rangeCache.IsLoaded ? null : new RaftKvException(
        $"The view of '{_prefix}' has not loaded yet. To wait for it, call WaitAsync(0). {_rangeCache.RetriedFailureMessage}".TrimEnd(),
        WriteOutcome.NotApplied) { Error = RaftKvError.NotOpen });

    /// <summary>The keys whose values are missing from the latest snapshot, because they cannot be deserialized.</summary>
    internal string[] UnreadableKeys => [.. _rangeCache.Current.Unreadable.Keys.Select(name => _prefix + name)];

    /// <summary>Yields the current values, and then the values after each change. Changes in quick succession may be combined.</summary>
    /// <param name="cancellationToken">Ends the enumeration with <see cref="OperationCanceledException"/>.</param>
    /// <inheritdoc cref="Current" path="/exception"/>
    public async IAsyncEnumerable<PrefixSnapshot<T>> FollowAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        long changeCount = -1;
        await foreach (PrefixSnapshot<T> snapshot in _rangeCache.StreamSnapshotsAsync(cancellationToken).ConfigureAwait(false))
        {
            if (snapshot.ChangeCount != changeCount)
                yield return snapshot;
            changeCount = snapshot.ChangeCount;
        }
    }

    /// <summary>Waits until the view includes a revision, such as the revision of your own write, and returns its values.</summary>
    /// <param name="revision">
    /// The revision. With a client, a revision that changed nothing under the prefix is reached when the server next reports progress.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <inheritdoc cref="Current" path="/exception"/>
    public Task<PrefixSnapshot<T>> WaitAsync(long revision, CancellationToken cancellationToken = default) =>
        WaitAsync(revision, requiresLeader: false, cancellationToken);

    /// <inheritdoc cref="WaitAsync(long, CancellationToken)"/>
    /// <param name="revision">The revision.</param>
    /// <param name="requiresLeader">Whether the wait fails without a leader, as with <see cref="Watch.WatchOptions.RequiresLeader"/>.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public Task<PrefixSnapshot<T>> WaitAsync(long revision, bool requiresLeader, CancellationToken cancellationToken = default) =>
        _rangeCache.WaitAsync(revision, requiresLeader, cancellationToken);

    /// <summary>Stops updating the view.</summary>
    public ValueTask DisposeAsync() => _rangeCache.StopAsync();

    internal static async Task<PrefixView<T>> OpenAsync(
        IKeyValueStore store, string prefix, JsonTypeInfo<T> type, CancellationToken cancellationToken)
    {
        PrefixView<T> view = new(store, prefix, type, StoreContext.Of(store).Logger);
        await view._rangeCache.StartAsync(cancellationToken).InPlace();
        return view;
    }

    internal static PrefixView<T> OpenInBackground(IKeyValueStore store, string prefix, JsonTypeInfo<T> type, ILogger logger)
    {
        PrefixView<T> view = new(store, prefix, type, logger);
        view._rangeCache.StartInBackground();
        return view;
    }

    private void LogUnreadable(string name, Exception error)
    {
        // The messages of other exceptions may quote the value.
        string reason = error is JsonException ? error.Message : $"Deserializing it throws {error.GetType().Name}.";
        CoordinationLog.ViewValueUnreadable(_logger, _prefix, _prefix + name, reason);
    }
}

namespace RaftKv;

/// <summary>Reads feeds of an <see cref="IKeyValueStore"/>.</summary>
public static class FeedExtensions
{
    /// <summary>
    /// Yields the keys of a range and then their changes, each with a cursor. A feed that resumes at a cursor, on any member or client, delivers
    /// every later event exactly once, or else a <see cref="FeedEventKind.Reset"/>.
    /// </summary>
    /// <param name="store">The store.</param>
    /// <param name="keys">The keys.</param>
    /// <param name="cursor">
    /// The <see cref="FeedEvent.Cursor"/> of the last event that was processed, or null to start. A cursor that cannot be resumed causes a reset, and
    /// never an exception.
    /// </param>
    /// <param name="options">The feed's options.</param>
    /// <param name="cancellationToken">Ends the feed with <see cref="OperationCanceledException"/>.</param>
    /// <remarks>To serve a browser, use <c>StreamFeedAsync</c> of the hosting package.</remarks>
    /// <exception cref="RaftKvException">
    /// The store is unavailable, or has reached no leader for its request timeout (<see cref="RaftKvError.NoLeader"/>). Resume at the last cursor.
    /// </exception>
    /// <exception cref="InvalidRequestException">An option is out of range, or a key is too long.</exception>
    public static IAsyncEnumerable<FeedEvent> ReadFeedAsync(
        this IKeyValueStore store, KeyRange keys, string? cursor = null, FeedOptions? options = null,
        CancellationToken cancellationToken = default) =>
        ValidateAndReadAsync(store, keys, cursor, options, abortConsumer: null, cancellationToken);

    /// <inheritdoc cref="FeedReader.ReadAsync"/>
    internal static IAsyncEnumerable<FeedEvent> ValidateAndReadAsync(
        IKeyValueStore store, KeyRange keys, string? cursor, FeedOptions? options, Action? abortConsumer, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(keys);
        options?.Validate();
        return FeedReader.ReadAsync(store, keys, cursor, options ?? FeedOptions.Default, abortConsumer, cancellationToken);
    }
}

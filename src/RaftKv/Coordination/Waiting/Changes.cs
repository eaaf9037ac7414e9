using RaftKv.Watch;

namespace RaftKv.Coordination;

/// <summary>Waits for changes of a store.</summary>
internal static class Changes
{
    /// <summary>Completes with the next change, or when the history no longer tells whether there was one: then look again.</summary>
    /// <param name="store">The store.</param>
    /// <param name="keys">Whose changes count.</param>
    /// <param name="seen">The revision that was looked at: the first change after it counts.</param>
    /// <param name="onlyDeletes">Whether puts do not count.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RaftKvException">The store was closed, or its member cannot go on.</exception>
    public static async ValueTask NextAsync(IKeyValueStore store, KeyRange keys, long seen, bool onlyDeletes, CancellationToken cancellationToken)
    {
        WatchOptions after = new() { FromRevision = seen + 1, ExcludePuts = onlyDeletes };
        try
        {
            IAsyncEnumerator<WatchBatch> changes = store.WatchAsync(keys, after, cancellationToken).GetAsyncEnumerator(cancellationToken);
            try
            {
                await changes.MoveNextAsync().InPlace();
            }
            finally
            {
                await changes.DisposeAsync().InPlace();
            }
        }
        catch (CompactedException)
        {
            // Whoever waits reads anew.
        }
        catch (ObjectDisposedException closed)
        {
            throw new RaftKvException("The store was closed.", WriteOutcome.NotApplied, inner: closed) { Error = RaftKvError.Stopped };
        }
    }

    /// <summary>Like <see cref="NextAsync"/>, for any change in one of several ranges.</summary>
    public static async ValueTask NextOfAnyAsync(IKeyValueStore store, KeyRange[] ranges, long seen, CancellationToken cancellationToken)
    {
        using CancellationTokenSource done = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task first = await Task.WhenAny(ranges.Select(keys => NextAsync(store, keys, seen, onlyDeletes: false, done.Token).AsTask())).InPlace();
        Aside.Complete(store, done.Cancel);
        await first.InPlace();
    }
}

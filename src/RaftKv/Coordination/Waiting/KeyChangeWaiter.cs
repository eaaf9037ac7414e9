using RaftKv.Watch;

namespace RaftKv.Coordination;

/// <summary>Waits for changes of a store.</summary>
internal static class KeyChangeWaiter
{
    /// <summary>Waits for the next change. It also returns if a compaction may have hidden one, so the caller must read again.</summary>
    /// <param name="store">The store.</param>
    /// <param name="keys">The keys to watch.</param>
    /// <param name="afterRevision">The revision of the caller's last read. Only later changes end the wait.</param>
    /// <param name="onlyDeletes">Whether to ignore puts.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RaftKvException">The store was closed, or its member has stopped with a fault.</exception>
    public static async ValueTask WaitForChangeAsync(
        IKeyValueStore store, KeyRange keys, long afterRevision, bool onlyDeletes, CancellationToken cancellationToken)
    {
        WatchOptions options = new() { FromRevision = afterRevision + 1, ExcludePuts = onlyDeletes };
        try
        {
            IAsyncEnumerator<WatchBatch> changes = store.WatchAsync(keys, options, cancellationToken).GetAsyncEnumerator(cancellationToken);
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
            // The caller reads the keys again.
        }
        catch (ObjectDisposedException disposedException) when (TransientFailureClassifier.IsStoreClosed(disposedException))
        {
            throw StoreClosedError(disposedException);
        }
    }

    /// <summary>Creates the exception for a wait whose watch has ended with its store.</summary>
    public static RaftKvException StoreClosedError(ObjectDisposedException disposedException) =>
        new("The store was closed.", WriteOutcome.NotApplied, inner: disposedException) { Error = RaftKvError.Stopped };

    /// <summary>Like <see cref="WaitForChangeAsync"/>, for any change in one of several ranges.</summary>
    public static async ValueTask WaitForAnyChangeAsync(
        IKeyValueStore store, KeyRange[] ranges, long afterRevision, CancellationToken cancellationToken)
    {
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task firstCompletedTask = await InPlaceTask.WhenAny(
            ranges.Select(keys => WaitForChangeAsync(store, keys, afterRevision, onlyDeletes: false, cancellation.Token).AsTaskInPlace())).InPlace();
        InlineCompletionRunner.RunAsLibraryThread(store, cancellation.Cancel);
        await firstCompletedTask.InPlace();
    }
}

using RaftKv.Watch;

namespace RaftKv;

/// <summary>A watch whose next batch can be awaited beside other tasks. It opens at its first use. Not thread-safe.</summary>
internal sealed class WatchReader(IKeyValueStore store, KeyRange keys, WatchOptions options, CancellationToken cancellationToken)
    : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
    private IAsyncEnumerator<WatchBatch>? _batches;
    private Task<WatchBatch?>? _next;

    /// <summary>Canceled when the watch is stopped.</summary>
    public CancellationToken Token => _stopSource.Token;

    /// <summary>The next batch, or null if the store has ended the watch without an error. It stays the same until <see cref="Advance"/>.</summary>
    public Task<WatchBatch?> Next => _next ??= ReadAsync();

    public void Advance() => _next = null;

    /// <summary>Passes on batches until a task completes. If the watch ends first, <see cref="Next"/> has the reason.</summary>
    public async Task ForwardUntilAsync(Task end, Action<WatchBatch> onBatch)
    {
        while (!end.IsCompleted)
        {
            await InPlaceTask.WhenAny(Next, end).ConfigureAwait(false);
            if (!Next.IsCompletedSuccessfully || await Next.ConfigureAwait(false) is not { } batch)
                return;
            Advance();
            onBatch(batch);
        }
    }

    // CancelAsync would run the callbacks on the thread pool.
    public void Stop() => _stopSource.Cancel();

    public async ValueTask DisposeAsync()
    {
        // An enumerator cannot be disposed while it waits.
        Stop();
        await (_next ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_batches is not null)
            await _batches.DisposeAsync().ConfigureAwait(false);
        _stopSource.Dispose();
    }

    private async Task<WatchBatch?> ReadAsync()
    {
        _batches ??= store.WatchAsync(keys, options, Token).GetAsyncEnumerator(Token);
        return await _batches.MoveNextAsync().InPlace() ? _batches.Current : null;
    }
}

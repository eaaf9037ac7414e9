using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using RaftKv.Watch;

namespace RaftKv.Coordination;

/// <summary>Collects the changes of a queue's keys until the dispatcher's loop applies them.</summary>
internal sealed class BufferedQueueWatcher : IDisposable
{
    // If the loop falls this far behind, the watch ends, and the loop reads the queue again.
    private const long PendingBytesMax = 16 << 20;

    private readonly ConcurrentQueue<WatchBatch> _batches = new();

    [SuppressMessage("Usage", "CA2213", Justification = "A source without a timer holds nothing, and the watch may still use its token.")]
    private readonly CancellationTokenSource _stopSource = new();
    private readonly IKeyValueStore _store;
    private long _pendingBytes;
    private volatile bool _hasEnded;

    public BufferedQueueWatcher(IKeyValueStore store, KeyRange range, long afterRevision, Action wakeDispatcher)
    {
        _store = store;
        _ = RunAsync(range, afterRevision, wakeDispatcher);
    }

    public bool HasEnded => _hasEnded;

    /// <summary>Why the watch has ended, or null if it is enough to read the queue again.</summary>
    public Exception? Failure { get; private set; }

    public WatchBatch? DequeueBatch()
    {
        if (_batches.TryDequeue(out WatchBatch? batch))
            Interlocked.Add(ref _pendingBytes, -KeyAndValueBytesOf(batch));
        return batch;
    }

    public void Dispose() => InlineCompletionRunner.RunAsLibraryThread(_store, _stopSource.Cancel);

    private static long KeyAndValueBytesOf(WatchBatch batch) =>
        batch.Events.Sum(static change => (long)change.Key.Length + (change.Current?.Value.Length ?? 0));

    private async Task RunAsync(KeyRange range, long afterRevision, Action wakeDispatcher)
    {
        try
        {
            IAsyncEnumerator<WatchBatch> watchBatches =
                _store.WatchAsync(range, new WatchOptions { FromRevision = afterRevision + 1 }, _stopSource.Token)
                    .GetAsyncEnumerator(_stopSource.Token);
            try
            {
                while (await watchBatches.MoveNextAsync().InPlace()
                    && Interlocked.Add(ref _pendingBytes, KeyAndValueBytesOf(watchBatches.Current)) < PendingBytesMax)
                {
                    _batches.Enqueue(watchBatches.Current);
                    wakeDispatcher();
                }
            }
            finally
            {
                await watchBatches.DisposeAsync().InPlace();
            }
        }
        catch (Exception failure)
        {
            Failure = failure is ObjectDisposedException disposedError
                ? KeyChangeWaiter.StoreClosedError(disposedError)
                : failure is CompactedException ? null : failure;
        }
        _hasEnded = true;
        wakeDispatcher();
    }
}

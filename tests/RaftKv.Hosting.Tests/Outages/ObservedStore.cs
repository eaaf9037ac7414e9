using System.Runtime.CompilerServices;
using RaftKv.Watch;

namespace RaftKv.Hosting.Tests.Outages;

/// <summary>Counts an application's calls, and can make its watches fall behind a compaction.</summary>
internal sealed class ObservedStore : Interposed, IKeyValueStore, IKeyValueStoreDecorator
{
    private TaskCompletionSource _overtaken = new();

    public ObservedStore(IKeyValueStore store)
        : base(store) => InnerStore = store;

    public IKeyValueStore InnerStore { get; }

    /// <summary>Ends the current watches with <see cref="CompactedException"/>, so that their consumers must read again.</summary>
    public void OvertakeWatches() => Interlocked.Exchange(ref _overtaken, new()).SetResult();

    async IAsyncEnumerable<WatchBatch> IKeyValueStore.WatchAsync(
        KeyRange range, WatchOptions? options, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Task overtaken = Volatile.Read(ref _overtaken).Task;
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await using IAsyncEnumerator<WatchBatch> batches = WatchAsync(range, options, cancellation.Token).GetAsyncEnumerator(cancellation.Token);
        Task next;
        while (await Task.WhenAny(overtaken, next = batches.MoveNextAsync().AsTask()) == next)
        {
            await next;
            yield return batches.Current;
        }
        await cancellation.CancelAsync();
        await next.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        throw new CompactedException(1, 2);
    }
}

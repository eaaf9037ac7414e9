using RaftKv.Calls;
using RaftKv.Coordination;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Hosting.Tests.Queues;

/// <summary>Passes for a network client of a simulated member. It records a queue's transactions, and lets a test interfere with them.</summary>
internal sealed class ScriptedQueueClient(KeyValueStore member) : Interposed(member), IKeyValueStore, IStoreContextSource
{
    private static readonly QueueKeyLayout Keys = new(QueueReplicas.Name);

    private readonly KeyValueStore _member = member;

    /// <summary>The transactions that complete or claim items, and whether writes waited for admission when each was sent.</summary>
    public List<(int Completions, int Claims, bool IsOverloaded)> Sent { get; } = [];

    /// <summary>Replaces the first transaction that both completes and claims.</summary>
    public Func<Transaction, Task<TransactionResult>>? OnFirstMerged { get; set; }

    /// <summary>Delays each batch of a watch.</summary>
    public Func<Task> BeforeWatchBatch { get; set; } = static () => Task.CompletedTask;

    public int MergedCount => Sent.Count(static sent => sent is { Completions: > 0, Claims: > 0 });

    public StoreContext Context => field ??= new FakeClientContext(this, _member.TimeProvider, _member.Logger, WriteQueues);

    public WriteQueues WriteQueues => _member.WriteQueues;

    public static IEnumerable<PutOperation> ClaimsOf(Transaction transaction) =>
        WritesOf(transaction).OfType<PutOperation>().Where(static put => Keys.Claims.FindId(put.Key.Span) is not null);

    public static IEnumerable<string> CompletedIdsOf(Transaction transaction) =>
        WritesOf(transaction).OfType<DeleteOperation>().Select(static delete => Keys.Items.FindId(delete.Keys.Start.Span)).OfType<string>();

    ValueTask<TransactionResult> IKeyValueStore.TransactAsync(Transaction transaction, CancellationToken cancellationToken)
    {
        (int completions, int claims) = (CompletedIdsOf(transaction).Count(), ClaimsOf(transaction).Count());
        if (completions + claims > 0)
            Sent.Add((completions, claims, WriteQueues.HasWaitingWrites));
        return completions > 0 && claims > 0 && MergedCount == 1 && OnFirstMerged is { } replace
            ? new(replace(transaction))
            : TransactAsync(transaction, cancellationToken);
    }

    IAsyncEnumerable<WatchBatch> IKeyValueStore.WatchAsync(KeyRange range, WatchOptions? options, CancellationToken cancellationToken) =>
        DelayAsync(WatchAsync(range, options, cancellationToken));

    private static IEnumerable<Operation> WritesOf(Transaction transaction) =>
        transaction.Success.SelectMany(static operation => operation is TransactionOperation nested ? WritesOf(nested.Transaction) : [operation]);

    private async IAsyncEnumerable<WatchBatch> DelayAsync(IAsyncEnumerable<WatchBatch> batches)
    {
        await foreach (WatchBatch batch in batches)
        {
            // Several watches may wait for one task, and a plain await would resume all but one on the thread pool.
            await BeforeWatchBatch().InPlace();
            yield return batch;
        }
    }
}

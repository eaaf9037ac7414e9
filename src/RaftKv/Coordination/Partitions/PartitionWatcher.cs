using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Coordination;

/// <summary>Keeps a <see cref="PartitionTable"/> current, with one watch.</summary>
/// <param name="context">The set of partitions.</param>
/// <param name="lease">The replica's lease.</param>
/// <param name="tableLock">Guards the table.</param>
/// <param name="onChecked">Called after each change, and four times in each time to live.</param>
internal sealed class PartitionWatcher(PartitionContext context, HeldLease lease, Lock tableLock, Action onChecked)
{
    private static readonly RangeOptions CountOnlyOptions = new() { CountOnly = true };

    private readonly KeyRange _keys = context.Settings.Keys.AllKeys;

    /// <summary>Null until the keys were read. Use it only with the lock.</summary>
    public PartitionTable? Table { get; private set; }

    /// <summary>Runs until the token is canceled, or until a failure that a retry cannot cure. Both end it with an exception.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                await FollowAsync(await LoadAsync(cancellationToken).InPlace(), cancellationToken).InPlace();
            }
            catch (CompactedException)
            {
                // The watch was interrupted for so long that the keys must be read again.
            }
            catch (Exception failure) when (TransientFailureClassifier.IsTransient(failure))
            {
                context.RecordRead(failure);
                await CoordinationRules.DelayRetryAsync(context.Clock, cancellationToken).InPlace();
            }
        }
    }

    private async Task<PartitionTable> LoadAsync(CancellationToken cancellationToken)
    {
        RangeResult result = await context.Store.RangeAsync(_keys, null, cancellationToken).InPlace();
        PartitionTable table = new(context.Settings.Keys, context.Settings.Count) { Revision = result.Revision };
        foreach (KeyValue pair in result.Items)
            table.Apply(pair.KeyText, pair);
        // After a restore that kept the revisions, the table cannot tell a lost key from one that it has yet to see.
        if (table.Revision < Table?.Revision)
            context.LeasePool.StopRenewingAndNotify(lease, HoldEndReason.KeyGone);
        lock (tableLock)
            Table = table;
        context.RecordRead(null);
        onChecked();
        return table;
    }

    private async Task FollowAsync(PartitionTable table, CancellationToken cancellationToken)
    {
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task watch = WatchAsync(table, cancellation.Token), check = WaitUntilBehindAsync(table, cancellation.Token);
        Task first = await InPlaceTask.WhenAny(watch, check).InPlace();
        InlineCompletionRunner.RunAsLibraryThread(context.Store, cancellation.Cancel);
        await (first.Is(watch) ? check : watch).WhenEnded().InPlace();
        await first.InPlace();
    }

    private async Task WatchAsync(PartitionTable table, CancellationToken cancellationToken)
    {
        IAsyncEnumerator<WatchBatch> batches = context.Store
            .WatchAsync(_keys, new WatchOptions { FromRevision = table.Revision + 1 }, cancellationToken).GetAsyncEnumerator(cancellationToken);
        try
        {
            while (await batches.MoveNextAsync().InPlace())
            {
                lock (tableLock)
                {
                    foreach (WatchEvent change in batches.Current.Events)
                        table.Apply(KeyTextDecoder.Decode(change.Key.Span), change.Current);
                    table.Revision = batches.Current.Revision;
                }
                onChecked();
            }
        }
        finally
        {
            await batches.DisposeAsync().InPlace();
        }
    }

    // A watch reports nothing while its server is cut off, and etcd does not check a holder's keys when it renews a lease.
    private async Task WaitUntilBehindAsync(PartitionTable table, CancellationToken cancellationToken)
    {
        while (true)
        {
            await InPlaceTask.Delay(context.Settings.TimeToLive / 4, context.Clock).OrCanceled(cancellationToken).InPlace();
            long revision, keyCount;
            lock (tableLock)
                (revision, keyCount) = (table.Revision, table.KeyCount);
            try
            {
                Transaction check = Transaction.When(Compare.ModRevision(_keys).Less(revision + 1)).Then(Operation.Range(_keys, CountOnlyOptions));
                TransactionResult result = await context.Store.TransactAsync(check, cancellationToken).InPlace();
                bool isUnchanged =
                    result is { Succeeded: true, Results: [RangeResult keys] } && keys.Count == keyCount && result.Revision >= revision;
                lock (tableLock)
                {
                    if (!isUnchanged && table.Revision == revision)
                        return;
                }
                context.RecordRead(null);
            }
            catch (Exception failure) when (TransientFailureClassifier.IsTransient(failure))
            {
                // The watch continues, because it still shows what this member applies.
                context.RecordRead(failure);
            }
            onChecked();
        }
    }
}

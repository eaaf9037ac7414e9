using RaftKv.Transactions;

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
    public Task RunAsync(CancellationToken cancellationToken)
    {
        FollowerOptions options = new(context.Clock, RecordIfTransient) { IsSmall = true, Check = (context.Settings.TimeToLive / 4, IsBehindAsync) };
        return new RangeFollower(context.Store, _keys, options, cancellationToken).RunAsync(Apply);
    }

    private bool RecordIfTransient(Exception failure)
    {
        bool isTransient = TransientFailureClassifier.IsTransient(failure);
        if (isTransient)
            context.RecordRead(failure);
        return isTransient;
    }

    private ValueTask Apply(RangeUpdate update)
    {
        // After a restore that kept the revisions, the table cannot tell a lost key from one that it has yet to see.
        if (update.Revision < Table?.Revision)
            context.LeasePool.StopRenewingAndNotify(lease, HoldEndReason.KeyGone);
        lock (tableLock)
        {
            Table = update.ReplacesAll ? new PartitionTable(context.Settings.Keys, context.Settings.Count) : Table!;
            foreach ((string key, KeyValue? pair) in update.Changes)
                Table.Apply(key, pair);
            Table.Revision = update.Revision;
        }
        if (update.ReplacesAll)
            context.RecordRead(null);
        onChecked();
        return default;
    }

    // etcd does not check a holder's keys when it renews a lease, so a silent watch could hide a loss.
    private async Task<bool> IsBehindAsync(CancellationToken cancellationToken)
    {
        long revision, keyCount;
        lock (tableLock)
            (revision, keyCount) = (Table!.Revision, Table.KeyCount);
        try
        {
            Transaction check = Transaction.When(Compare.ModRevision(_keys).Less(revision + 1)).Then(Operation.Range(_keys, CountOnlyOptions));
            TransactionResult result = await context.Store.TransactAsync(check, cancellationToken).InPlace();
            bool isUnchanged = result is { Succeeded: true, Results: [RangeResult keys] } && keys.Count == keyCount && result.Revision >= revision;
            lock (tableLock)
            {
                if (!isUnchanged && Table.Revision == revision)
                    return true;
            }
            context.RecordRead(null);
        }
        catch (Exception failure) when (TransientFailureClassifier.IsTransient(failure))
        {
            // The watch continues, because it still shows what this member applies.
            context.RecordRead(failure);
        }
        onChecked();
        return false;
    }
}

using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>The writes of one replica's lease. Each has conditions that make it harmless if it arrives late, or follows a stale table.</summary>
internal sealed class PartitionWriter(PartitionContext context, HeldLease lease, CancellationToken cancellationToken)
{
    private readonly PartitionKeys _keys = context.Settings.Keys;
    private readonly int _count = context.Settings.Count;
    private readonly PutOptions _withLease = new() { Lease = lease.Id };

    public async Task<WaitQueueEntry> RegisterAsync()
    {
        KeyRange key = KeyRange.Single(_keys.ReplicaKey(lease.Id));
        // A lagging member commits writes, but completes no linearizable read. It must not ask for partitions that it cannot claim.
        await context.Store.RangeAsync(key, null, cancellationToken).InPlace();
        byte[] value = KeyRange.ToUtf8(PartitionKeys.ReplicaValue(_count, context.Settings.ReplicaName));
        // The key exists if the outcome of an earlier attempt was unknown.
        TransactionResult result = await context.Store.TransactAsync(
            Transaction.Always(Operation.Put(key.Start, value, _withLease), Operation.Range(key)), cancellationToken).InPlace();
        return CreateEntry(key, ((RangeResult)result.Results[1]).Items[0].CreateRevision);
    }

    /// <summary>Claims a partition. Returns null if a change that the table has yet to show prevents that.</summary>
    /// <remarks>Each claim is a transaction of its own, so that its create revision identifies its key in renewals.</remarks>
    public async Task<WaitQueueEntry?> TryClaimAsync(int index, WaitQueueEntry registration)
    {
        KeyRange key = KeyRange.Single(_keys.OwnerKey(_count, index, lease.Id));
        Compare[] isUnowned = [_keys.IsFree(_count, index), .. _keys.HasNoOtherCount(_count)];
        // If someone has overwritten this replica's previous key, the claim would inherit that key's fencing token.
        Transaction claim = Transaction.When([.. isUnowned, registration.CreateRevisionGuard, Compare.CreateRevision(key).Equal(0)])
            .Then(Operation.Put(key.Start, OwnerValue(failure: null), _withLease))
            .Else(Operation.Nested(Transaction.When(Compare.Lease(key).Equal(0)).Then(Operation.Delete(key))));
        TransactionResult result = await context.Store.TransactAsync(claim, cancellationToken).InPlace();
        return result.Succeeded ? CreateEntry(key, result.Revision) : null;
    }

    public async Task StoreFailureAsync(PartitionRun run)
    {
        WorkFailure? failure = run.Failure;
        Transaction put = Transaction.When(run.Entry.CreateRevisionGuard, run.Entry.KeyHasLeaseCondition)
            .Then(Operation.Put(run.Entry.Key, OwnerValue(failure), _withLease));
        await context.Store.TransactAsync(put, cancellationToken).InPlace();
        run.StoredFailure = failure;
    }

    /// <summary>Deletes a key of this lease, unless it was created again since.</summary>
    public async Task DeleteAsync(KeyValue pair) => await context.Store.TransactAsync(Deletion(pair), cancellationToken).InPlace();

    /// <summary>Deletes another replica's registration, unless it has begun to claim. It keeps the partitions that it owns.</summary>
    public async Task PassOverAsync(PartitionAllotment allotment)
    {
        Transaction deletion = Deletion(allotment.Replica.Registration, _keys.IsFree(_count, allotment.Free[0]));
        if ((await context.Store.TransactAsync(deletion, cancellationToken).InPlace()).Succeeded)
            PartitionLog.ReplicaPassedOver(context.Logger, allotment.Replica.Name, context.Settings.Name, context.Settings.TimeToLive);
    }

    private static Transaction Deletion(KeyValue pair, params Compare[] conditions)
    {
        KeyRange key = KeyRange.Single(pair.Key);
        return Transaction.When([Compare.CreateRevision(key).Equal(pair.CreateRevision), .. conditions]).Then(Operation.Delete(key));
    }

    private byte[] OwnerValue(WorkFailure? failure) => KeyRange.ToUtf8(PartitionKeys.OwnerValue(context.Settings.ReplicaName, failure));

    private WaitQueueEntry CreateEntry(KeyRange key, long createRevision) =>
        new(context.LeasePool, lease.CreateShare(), key.Start.ToArray(), createRevision);
}

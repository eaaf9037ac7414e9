using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>The key of a barrier's participant that has given up its lease.</summary>
/// <remarks>The key may still exist, or may have completed a group. If the participant simply arrived again, it could be counted twice.</remarks>
internal sealed class ExpiredBarrierArrival(IKeyValueStore store, string barrierName, string arrivalKey, long arrivalRevision)
{
    /// <summary>Removes the key, and returns whether the barrier had opened for it.</summary>
    public async ValueTask<bool> RemoveAndCheckIfPassedAsync(CancellationToken cancellationToken)
    {
        // Rewriting the marker fails every opening in flight, which may have listed the key.
        KeyRange fallbackKey = BarrierProgressMarker.FallbackKey(barrierName);
        Transaction rewriteMarker = Transaction.When(Compare.Version(fallbackKey).Equal(0))
            .Then(Operation.Put(fallbackKey.Start, default)).Else(Operation.Put(fallbackKey.Start, default, new PutOptions { KeepsValue = true }));
        Transaction deleteArrivalKey = Transaction.When(Compare.ModRevision(arrivalKey).Equal(arrivalRevision)).Then(Operation.Delete(arrivalKey));
        await store.TryCommitAsync(
            Transaction.Always(Operation.Nested(rewriteMarker), Operation.Nested(deleteArrivalKey)), cancellationToken).InPlace();
        try
        {
            return await FindLastArrivalOfGroupAsync(cancellationToken).InPlace() is { } groupEndRevision
                && (await store.GetAsync(arrivalKey, new ReadOptions { Revision = groupEndRevision }, cancellationToken)
                    .InPlace())?.CreateRevision == arrivalRevision;
        }
        catch (CompactedException)
        {
            // Without the history, nothing shows that the key was counted.
            return false;
        }
    }

    // Returns the revision of the last arrival in the first opening that reached this key's revision, or null if no opening has.
    private async ValueTask<long?> FindLastArrivalOfGroupAsync(CancellationToken cancellationToken)
    {
        for (long? groupEndRevision = null, readRevision = 0; ;)
        {
            ReadOptions readOptions = new() { Revision = readRevision.Value };
            KeyValue? primaryMarker = await store.GetAsync(barrierName, readOptions, cancellationToken).InPlace();
            KeyValue? fallbackMarker = await store.GetAsync(
                BarrierProgressMarker.FallbackKey(barrierName).Start, readOptions, cancellationToken).InPlace();
            long lastPassedArrivalRevision = new BarrierProgressMarker(barrierName, primaryMarker, fallbackMarker).LastPassedArrivalRevision;
            if (lastPassedArrivalRevision < arrivalRevision)
                return groupEndRevision;
            (groupEndRevision, readRevision) =
                (lastPassedArrivalRevision, Math.Max(primaryMarker?.ModRevision ?? 0, fallbackMarker?.ModRevision ?? 0) - 1);
        }
    }
}

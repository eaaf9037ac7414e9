using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>The key of a barrier's participant that has given up its lease.</summary>
/// <remarks>The key may still exist, or may have completed a group. If the participant simply arrived again, it could be counted twice.</remarks>
internal sealed class ExpiredBarrierArrival(IKeyValueStore store, string name, string key, long revision)
{
    /// <summary>Removes the key, and returns whether the barrier had opened for it.</summary>
    public async ValueTask<bool> HasPassedAsync(CancellationToken cancellationToken)
    {
        // Rewriting the marker fails every opening in flight, which may have listed the key.
        KeyRange fallback = BarrierMarker.FallbackKey(name);
        Transaction rewrite = Transaction.When(Compare.Version(fallback).Equal(0))
            .Then(Operation.Put(fallback.Start, default)).Else(Operation.Put(fallback.Start, default, new PutOptions { KeepsValue = true }));
        Transaction remove = Transaction.When(Compare.ModRevision(key).Equal(revision)).Then(Operation.Delete(key));
        await store.TryCommitAsync(Transaction.Always(Operation.Nested(rewrite), Operation.Nested(remove)), cancellationToken).InPlace();
        try
        {
            return await FindGroupEndAsync(cancellationToken).InPlace() is { } end
                && (await store.GetAsync(key, new ReadOptions { Revision = end }, cancellationToken).InPlace())?.CreateRevision == revision;
        }
        catch (CompactedException)
        {
            // Without the history, nothing shows that the key was counted.
            return false;
        }
    }

    // Returns the revision of the last arrival in the first opening that reached this key's revision, or null if no opening has.
    private async ValueTask<long?> FindGroupEndAsync(CancellationToken cancellationToken)
    {
        for (long? end = null, readRevision = 0; ;)
        {
            ReadOptions readOptions = new() { Revision = readRevision.Value };
            KeyValue? primary = await store.GetAsync(name, readOptions, cancellationToken).InPlace();
            KeyValue? fallback = await store.GetAsync(BarrierMarker.FallbackKey(name).Start, readOptions, cancellationToken).InPlace();
            long passedRevision = new BarrierMarker(name, primary, fallback).PassedRevision;
            if (passedRevision < revision)
                return end;
            (end, readRevision) = (passedRevision, Math.Max(primary?.ModRevision ?? 0, fallback?.ModRevision ?? 0) - 1);
        }
    }
}

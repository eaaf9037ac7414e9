using System.Globalization;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>One read of a barrier's marker, which holds the create revision of the last participant that has passed.</summary>
/// <remarks>
/// The marker's key is the barrier's name, where earlier releases look for it. If the application may have written that key, the barrier leaves it
/// alone and uses a fallback key. The larger of the two values applies.
/// </remarks>
/// <param name="barrierName">The barrier's name.</param>
/// <param name="primaryMarker">The pair under that name, or null.</param>
/// <param name="fallbackMarker">The pair under the fallback key, or null.</param>
internal sealed class BarrierProgressMarker(string barrierName, KeyValue? primaryMarker, KeyValue? fallbackMarker)
{
    /// <summary>Participants with this create revision or an older one have passed.</summary>
    public long LastPassedArrivalRevision => Math.Max(ParseRevision(primaryMarker), ParseRevision(fallbackMarker));

    /// <summary>The keys in which the marker's next change may appear.</summary>
    public KeyRange[] WatchedKeys =>
        primaryMarker is null ? [KeyRange.Single(barrierName)] : [KeyRange.Single(barrierName), FallbackKey(barrierName)];

    public static KeyRange FallbackKey(string barrierName) => KeyRange.Single($"{barrierName}/.raftkv-barrier");

    /// <summary>Moves the marker to a revision, unless another participant has moved it since it was read.</summary>
    public async ValueTask AdvanceIfUnchangedAsync(
        IKeyValueStore store, DistributedWaitQueue waitQueue, long revision, CancellationToken cancellationToken)
    {
        (KeyRange primaryKey, KeyRange fallbackKey) = (KeyRange.Single(barrierName), FallbackKey(barrierName));
        KeyRange key = primaryMarker is null || await PrimaryKeyHoldsMarkerAsync(store, waitQueue, cancellationToken).InPlace()
            ? primaryKey
            : fallbackKey;
        Transaction advanceTransaction = Transaction
            .When(
                Compare.ModRevision(primaryKey).Equal(primaryMarker?.ModRevision ?? 0),
                Compare.ModRevision(fallbackKey).Equal(fallbackMarker?.ModRevision ?? 0))
            .Then(Operation.Put(key.Start, KeyRange.ToUtf8(revision.ToString(CultureInfo.InvariantCulture))));
        await store.TryCommitAsync(advanceTransaction, cancellationToken).InPlace();
    }

    // Returns 0 for a value that cannot be a marker. Application data that looks like a marker is harmless: the number is below the pair's own mod
    // revision, so it releases no participant that arrived later.
    private static long ParseRevision(KeyValue? pair) => pair is { Lease: 0 }
        && long.TryParse(pair.Value.Span, NumberStyles.None, CultureInfo.InvariantCulture, out long revision) && revision < pair.ModRevision
            ? revision
            : 0;

    // The application may have stored a number under this key. Treat it as a marker only if a participant arrived at that revision.
    private async ValueTask<bool> PrimaryKeyHoldsMarkerAsync(
        IKeyValueStore store, DistributedWaitQueue waitQueue, CancellationToken cancellationToken)
    {
        long revision = ParseRevision(primaryMarker);
        try
        {
            RangeOptions arrivalOptions = new() { Revision = revision, CreateRevisionMin = revision };
            return revision > 0
                && (await store.RangeAsync(waitQueue.Reader.Keys, arrivalOptions, cancellationToken).InPlace())
                    .Items.Any(waitQueue.Reader.IsWaiterOrHolderKey);
        }
        catch (CompactedException)
        {
            return false;
        }
    }
}

using System.Globalization;

namespace RaftKv.Coordination;

/// <summary>An item that waits for its due time.</summary>
/// <param name="Id">The item's ID.</param>
/// <param name="DueAt">The due time.</param>
/// <param name="DelayDuration">The length of the delay, or null if the producer has given a date.</param>
/// <param name="ClaimRevision">The revision of the claim that hides the item, or 0 if that claim has expired.</param>
/// <param name="LeaseId">The claim's lease.</param>
internal sealed record DelayedItem(string Id, DateTimeOffset DueAt, TimeSpan? DelayDuration = null, long ClaimRevision = 0, long LeaseId = 0)
{
    // The claim of a short delay expires within this time, which saves comparing the clocks.
    private static readonly TimeSpan ClaimExpiryGracePeriod = TimeSpan.FromSeconds(1);

    public static Comparer<DelayedItem> CheckTimeComparer { get; } = Comparer<DelayedItem>.Create(
        static (left, right) =>
            left.DueCheckTime == right.DueCheckTime ? string.CompareOrdinal(left.Id, right.Id) : left.DueCheckTime.CompareTo(right.DueCheckTime));

    /// <summary>When this process checks whether the item is due, by its own clock.</summary>
    public DateTimeOffset DueCheckTime { get; init; } = DelayDuration is null ? DueAt : DueAt + ClaimExpiryGracePeriod;

    /// <inheritdoc cref="QueueItemClaimRecord.FromCommitMarker"/>
    public bool CountsFromCommit { get; init; }

    /// <inheritdoc cref="QueueItemClaimRecord.DetachedMarkerPrefix"/>
    public long? DetachedSequenceNumber { get; init; }

    /// <summary>Returns null unless the claim is a delay with a due time.</summary>
    public static DelayedItem? FromClaim(string id, KeyValue claim) =>
        !QueueConsumerKeyMatcher.IsRunningClaim(claim.Value.Span)
            && QueueItemClaimRecord.Decode(claim) is { State: QueueItemState.Delayed, DueOrOverdueAt: { } dueAt } claimRecord
            ? new(id, dueAt, claimRecord.ReplicaOrDateMarker == QueueItemClaimRecord.AbsoluteDateMarker ? null : dueAt - claimRecord.StateEnteredAt,
                claim.ModRevision, claim.Lease)
            {
                CountsFromCommit = claimRecord.ReplicaOrDateMarker == QueueItemClaimRecord.FromCommitMarker,
                DetachedSequenceNumber = QueueItemIdCodec.HasGroup(id)
                    && claimRecord.ReplicaOrDateMarker?.Split(QueueItemClaimRecord.DetachedMarkerPrefix) is ["", var numberText]
                    && long.TryParse(numberText, NumberStyles.None, CultureInfo.InvariantCulture, out long number) ? number : null,
            }
            : null;

    /// <summary>The part of a duration that has not passed, by the age of the claim's lease. Null if all of it has passed, and for a date.</summary>
    /// <remarks>A later item can have renewed the lease, by up to a 400th of the duration (SharedLeasePool).</remarks>
    public TimeSpan? TimeLeftAtLeaseAge(TimeSpan leaseAge) =>
        DelayDuration - leaseAge is { } timeLeft && timeLeft > DelayDuration / 400 ? timeLeft : null;
}

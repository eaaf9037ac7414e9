namespace RaftKv.Node.Driver.Requests;

/// <summary>
/// Decides whether the confirmations of reads overlap. Across zones, overlapping saves up to a round trip. Between nearby members, a round trip is
/// mostly CPU time, so smaller batches would only lower the throughput.
/// </summary>
/// <remarks>The fastest recent confirmation decides, because load can lengthen a round trip but never shorten it.</remarks>
/// <param name="time">The clock. Without one, confirmations always overlap.</param>
internal sealed class ReadOverlapPolicy(TimeProvider? time)
{
    private static readonly TimeSpan NearbyRoundTripMax = TimeSpan.FromMicroseconds(400);
    private static readonly TimeSpan EvidenceLifetime = TimeSpan.FromSeconds(1);

    private long? _lastFastConfirmationAt;

    /// <summary>The timestamp for a request that is submitted now.</summary>
    public long Now => time?.GetTimestamp() ?? 0;

    public bool ShouldOverlap(long now) => _lastFastConfirmationAt is not { } fastAt || time!.GetElapsedTime(fastAt, now) > EvidenceLifetime;

    public void OnConfirmed(long submittedAt)
    {
        if (time?.GetElapsedTime(submittedAt) <= NearbyRoundTripMax)
            _lastFastConfirmationAt = submittedAt;
    }
}

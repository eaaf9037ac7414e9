namespace RaftKv.Node.Limits;

/// <summary>
/// Limits the number and total size of a group's requests in flight. At either limit, the next request is rejected before it uses resources.
/// </summary>
/// <remarks>
/// The bytes come from the host's share. A group may use at most half of what other groups have left, so one stuck group leaves half of the share and
/// two leave a quarter. While requests wait too long, the limits shrink, so that admitted requests complete in time and the rest fail immediately.
/// Otherwise every request in a long queue would time out. The limits grow back when the backlog clears.
/// </remarks>
internal sealed class AdaptiveRequestLimiter(long countMax, MemoryQuota memoryQuota)
{
    /// <summary>The memory that a request uses in addition to its payload.</summary>
    public const int PerRequestOverheadBytes = 256;

    private const int LimitFractionDenominator = 64;
    private const int LimitFractionGrowthPerTick = 4;

    private long _inFlightBytes;
    private long _inFlightCount;

    // The fraction of the limits that currently applies, in parts of LimitFractionDenominator.
    private int _limitFractionNumerator = LimitFractionDenominator;

    /// <summary>The approximate number of requests in flight.</summary>
    public long InFlightCount => Volatile.Read(ref _inFlightCount);

    public bool TryAdmitRequest(int payloadBytes)
    {
        long bytes = PerRequestOverheadBytes + payloadBytes;
        int limitFractionNumerator = Volatile.Read(ref _limitFractionNumerator);
        long count = Interlocked.Increment(ref _inFlightCount);
        long groupBytes = Interlocked.Add(ref _inFlightBytes, bytes);
        long freeBytes = memoryQuota.BytesMax - memoryQuota.UsedBytes;
        bool isWithinLimits = count == 1
            || (count <= countMax * limitFractionNumerator / LimitFractionDenominator
                && groupBytes <= freeBytes / LimitFractionDenominator * limitFractionNumerator);
        if (isWithinLimits && memoryQuota.TryReserve(bytes))
            return true;
        DecrementCounters(bytes);
        return false;
    }

    public void OnRequestCompleted(int payloadBytes)
    {
        long bytes = PerRequestOverheadBytes + payloadBytes;
        DecrementCounters(bytes);
        memoryQuota.Release(bytes);
    }

    /// <summary>Called once per tick. Shrinks the limits by a quarter while requests wait too long, and otherwise grows them again.</summary>
    public void AdjustLimits(bool isBacklogged) => Volatile.Write(
        ref _limitFractionNumerator,
        isBacklogged
            ? Math.Max(1, _limitFractionNumerator * 3 / 4)
            : Math.Min(LimitFractionDenominator, _limitFractionNumerator + LimitFractionGrowthPerTick));

    private void DecrementCounters(long bytes)
    {
        Interlocked.Decrement(ref _inFlightCount);
        Interlocked.Add(ref _inFlightBytes, -bytes);
    }
}

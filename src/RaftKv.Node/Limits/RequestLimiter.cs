namespace RaftKv.Node.Limits;

/// <summary>
/// Limits the number and total size of a group's pending requests. At either limit, the next request is rejected before it uses resources.
/// </summary>
/// <remarks>
/// The bytes come from the host's share. A group may use at most half of what other groups have left, so one stuck group leaves half of the share and
/// two leave a quarter.
/// </remarks>
internal sealed class RequestLimiter(long countMax, MemoryQuota memoryQuota)
{
    /// <summary>The memory that a request uses in addition to its payload.</summary>
    public const int PerRequestOverheadBytes = 256;

    private long _inFlightBytes;
    private long _inFlightCount;

    /// <summary>The approximate number of requests in flight.</summary>
    public long InFlightCount => Volatile.Read(ref _inFlightCount);

    public bool TryAdmitRequest(int payloadBytes)
    {
        long bytes = PerRequestOverheadBytes + payloadBytes;
        long count = Interlocked.Increment(ref _inFlightCount);
        long groupBytes = Interlocked.Add(ref _inFlightBytes, bytes);
        long freeBytes = memoryQuota.BytesMax - memoryQuota.UsedBytes;
        bool isWithinLimits = count == 1 || (count <= countMax && groupBytes <= freeBytes);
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

    private void DecrementCounters(long bytes)
    {
        Interlocked.Decrement(ref _inFlightCount);
        Interlocked.Add(ref _inFlightBytes, -bytes);
    }
}

namespace RaftKv.Node.Limits;

/// <summary>Tracks the usage of one share of a host's memory budget. Thread-safe.</summary>
internal sealed class MemoryQuota(long bytesMax)
{
    private long _usedBytes;

    /// <summary>The limit in bytes.</summary>
    public long BytesMax => bytesMax;

    /// <summary>The approximate number of bytes in use.</summary>
    public long UsedBytes => Volatile.Read(ref _usedBytes);

    /// <summary>
    /// Reserves bytes unless that would exceed the limit. It never overshoots, even briefly, because metrics would show that and other callers would
    /// be rejected.
    /// </summary>
    public bool TryReserve(long bytes)
    {
        long usedBytes = UsedBytes;
        while (usedBytes + bytes <= bytesMax)
        {
            long observedUsedBytes = Interlocked.CompareExchange(ref _usedBytes, usedBytes + bytes, usedBytes);
            if (observedUsedBytes == usedBytes)
                return true;
            usedBytes = observedUsedBytes;
        }
        return false;
    }

    /// <summary>Accounts for bytes that are already in use. The caller has ensured that they fit.</summary>
    public void ReserveIgnoringLimit(long bytes) => Interlocked.Add(ref _usedBytes, bytes);

    public void Release(long bytes) => Interlocked.Add(ref _usedBytes, -bytes);
}

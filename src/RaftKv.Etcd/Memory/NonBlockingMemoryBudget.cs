namespace RaftKv.Etcd.Memory;

/// <summary>A memory budget that never waits, so it needs no lock and no allocation per caller. Thread-safe.</summary>
internal sealed class NonBlockingMemoryBudget(long bytesMax)
{
    private long _usedBytes;

    public bool TryReserve(long bytes)
    {
        if (Interlocked.Add(ref _usedBytes, bytes) <= bytesMax)
            return true;
        Release(bytes);
        return false;
    }

    public void Release(long bytes) => Interlocked.Add(ref _usedBytes, -bytes);
}

namespace RaftKv.Etcd.Memory;

/// <summary>A memory budget that never waits, so it needs no lock and no allocation per caller. Thread-safe.</summary>
internal sealed class NonBlockingMemoryBudget(long bytesMax)
{
    private long _used;

    public bool TryTake(long bytes)
    {
        if (Interlocked.Add(ref _used, bytes) <= bytesMax)
            return true;
        Return(bytes);
        return false;
    }

    public void Return(long bytes) => Interlocked.Add(ref _used, -bytes);
}

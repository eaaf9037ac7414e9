namespace RaftKv.Etcd.Memory;

/// <summary>Memory that is taken at once or not at all, which needs no lock and no object for each taker. Thread-safe.</summary>
internal sealed class Allowance(long bytesMax)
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

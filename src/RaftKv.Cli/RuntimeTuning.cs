namespace RaftKv.Cli;

/// <summary>Sets the .NET runtime up for a server whose requests differ in size by a factor of millions.</summary>
internal static class RuntimeTuning
{
    // A large answer keeps its thread for seconds. With one thread for each processor, a few of them would hold up all other clients.
    private const int SpareThreads = 16;

    // The runtime collects only when more is allocated, so it would keep the gigabytes of one large answer for days.
    private const long HeapBytesUnwatched = 256L << 20;
    private static readonly TimeSpan CollectionInterval = TimeSpan.FromSeconds(10);

    /// <returns>Looks after the heap until it is disposed of.</returns>
    public static IDisposable Apply()
    {
        ThreadPool.GetMinThreads(out int workers, out int completions);
        ThreadPool.SetMinThreads(workers + SpareThreads, completions);
        return TimeProvider.System.CreateTimer(static _ => Collect(), null, CollectionInterval, CollectionInterval);
    }

    private static void Collect()
    {
        if (GC.GetGCMemoryInfo().TotalCommittedBytes > HeapBytesUnwatched)
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
    }
}

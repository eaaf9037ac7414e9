namespace RaftKv.Cli;

/// <summary>Sets the .NET runtime up for a server whose requests differ in size by a factor of millions.</summary>
internal static class RuntimeTuning
{
    // Measuring or sorting a large range keeps a thread for long. With one for each processor, a few would hold up all other clients.
    private const int SpareThreads = 16;

    public static void Apply()
    {
        ThreadPool.GetMinThreads(out int workers, out int completions);
        ThreadPool.SetMinThreads(workers + SpareThreads, completions);
    }
}

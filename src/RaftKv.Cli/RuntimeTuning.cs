using RaftKv.Node.Transport;

namespace RaftKv.Cli;

/// <summary>Tunes the .NET runtime for a server whose requests vary widely in size.</summary>
internal static class RuntimeTuning
{
    // Measuring or sorting a large range occupies a thread for a long time. With one thread per CPU, a few such requests would block all clients.
    private const int ExtraThreadPoolThreads = 16;

    public static void Apply()
    {
        // Containers often have a soft limit of 1,024 files. CoreCLR raises it at startup, but the runtime of native code does not.
        OpenFileLimit.Raise();
        ThreadPool.GetMinThreads(out int workerThreads, out int completionPortThreads);
        ThreadPool.SetMinThreads(workerThreads + ExtraThreadPoolThreads, completionPortThreads);
    }
}

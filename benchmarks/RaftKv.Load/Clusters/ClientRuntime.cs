namespace RaftKv.Load.Clusters;

/// <summary>
/// The runtime of a process that only asks servers. It neither compiles code a second time nor spins nor collects often: that would take the
/// servers' processors, and most from the one that is measured first.
/// </summary>
internal static class ClientRuntime
{
    /// <summary>Servers do not inherit these. They have the older prefix, so that what a user sets by DOTNET_ still reaches them.</summary>
    public static IReadOnlyDictionary<string, string> Variables { get; } = new Dictionary<string, string>
    {
        ["COMPlus_TieredCompilation"] = "0",
        ["COMPlus_ThreadPool_UnfairSemaphoreSpinLimit"] = "0",
        ["COMPlus_GCgen0size"] = "2000000",
    };
}

using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Tests.Support;

/// <summary>
/// A stored cluster has its addresses in its log, so two test runs on one machine must take turns with it. Otherwise their members would connect to
/// each other.
/// </summary>
internal static class FixedPorts
{
    /// <summary>Waits until no other test uses the cluster with this first port, and reserves its ports.</summary>
    public static async Task<IDisposable> ReserveAsync(int firstPort)
    {
        IDisposable? reservation = null;
        await Until.True(() => (reservation = FreePorts.TryReserve(firstPort)) is not null, $"no other test uses port {firstPort}");
        return reservation!;
    }
}

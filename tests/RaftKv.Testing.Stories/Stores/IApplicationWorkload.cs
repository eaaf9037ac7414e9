using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>
/// Further workloads that run on the members of a <see cref="KeyValueWorkload"/>. The simulator's program implements this, because jobs and queue
/// handlers need RaftKv.Hosting, and this package must not depend on ASP.NET Core.
/// </summary>
internal interface IApplicationWorkload
{
    /// <summary>The quota of every member's store, or 0 for none.</summary>
    long StoreQuotaBytes { get; }

    /// <summary>The request timeout of every member's store, or null for the one that the scenario implies.</summary>
    TimeSpan? RequestTimeout { get; }

    /// <summary>The memory budget of every member's store, or null for an ample one.</summary>
    long? MemoryBudgetBytes { get; }

    /// <summary>Runs a client action that begins with <c>app</c>.</summary>
    Task RunClientActionAsync(string[] words, SimulatedNode node, SplittableRandom random);

    /// <inheritdoc cref="Scenarios.Workload.ObserveCluster"/>
    void ObserveCluster(string? fault);

    /// <summary>Stops the application's background work on a member that shuts down gracefully.</summary>
    Task StopBackgroundWorkAsync(SimulatedNode node);

    /// <summary>Called once after all faults are healed. Completes the outstanding work and checks it, within a deadline of its own.</summary>
    Task FinishAfterFaultsAsync();

    /// <summary>Checks the store of a cluster that was restored or forced from this one, after the run. It only reads.</summary>
    Task CheckRestoredAsync(KeyValueStore restored);
}

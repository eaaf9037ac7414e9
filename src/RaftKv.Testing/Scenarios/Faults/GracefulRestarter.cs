using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>Shuts a member down as a host does after SIGTERM, and kills it when the grace period is over.</summary>
/// <param name="cluster">The cluster.</param>
/// <param name="workload">Runs the application on each member.</param>
/// <param name="startNode">Starts a member.</param>
internal sealed class GracefulRestarter(SimulatedCluster cluster, WorkloadHooks workload, Action<SimulatedNode> startNode)
{
    /// <summary>The host's shutdown timeout.</summary>
    public const long GraceMicros = 30_000_000;

    // Covers the store's stop timeout, which follows the grace period.
    private const long KillAfterMicros = GraceMicros + 10_000_000;
    private const long PollMicros = 10_000;

    /// <summary>Shuts a member down, and starts it again after a downtime, unless another step has started it.</summary>
    public async Task RestartAsync(SimulatedNode node, long downtimeMicros, Func<Task>? finishRequests = null)
    {
        if (!await ShutDownAsync(node, finishRequests).ConfigureAwait(false))
            return;
        long bootNumber = node.BootNumber;
        await workload.PauseAsync(downtimeMicros).ConfigureAwait(false);
        if (node.BootNumber == bootNumber)
            startNode(node);
    }

    /// <summary>Shuts a member down. Returns false if it was not running, or if another step has ended its process.</summary>
    /// <param name="node">The member.</param>
    /// <param name="finishRequests">Runs the application's last requests, before the member stops.</param>
    public async Task<bool> ShutDownAsync(SimulatedNode node, Func<Task>? finishRequests = null)
    {
        if (!node.IsWorking || node.IsPaused || node.IsShuttingDown)
            return false;
        (long bootNumber, long killAtMicros) = (node.BootNumber, cluster.NowMicros + KillAfterMicros);
        cluster.TraceEvent(node.Id, "gets SIGTERM");
        node.MarkShuttingDown();
        Task handoverTask = workload.PrepareStopAsync(node, TimeSpan.FromMicroseconds(GraceMicros));
        // Only a host that shares its HTTP port with the members waits for the handover.
        bool awaitsHandover = cluster.Options.Peers is not null && (node.Id.Value + bootNumber) % 4 < 2;
        bool hasStopped = (!awaitsHandover || await RunAsync(() => handoverTask).ConfigureAwait(false))
            && await RunAsync(() => Task.WhenAll(workload.DrainBeforeShutdownAsync(node), finishRequests?.Invoke() ?? Task.CompletedTask))
                .ConfigureAwait(false)
            && await RunAsync(StopMemberAsync).ConfigureAwait(false)
            && await WaitAsync(() => !node.IsWorking).ConfigureAwait(false);
        if (node.BootNumber != bootNumber)
            return false;
        if (hasStopped)
            node.Exit();
        else
            node.Kill();
        return true;

        Task StopMemberAsync()
        {
            node.IsServingDuringShutdown = false;
            return workload.StopMemberAsync(node);
        }

        async Task<bool> RunAsync(Func<Task> startPhase)
        {
            Task phaseTask = startPhase();
            if (!await WaitAsync(() => phaseTask.IsCompleted).ConfigureAwait(false))
                return false;
            await phaseTask.ConfigureAwait(false);
            return true;
        }

        async Task<bool> WaitAsync(Func<bool> condition)
        {
            do
                await workload.PauseAsync(PollMicros).ConfigureAwait(false);
            while (node.BootNumber == bootNumber && cluster.NowMicros < killAtMicros && (node.IsPaused || !condition()));
            return node.BootNumber == bootNumber && cluster.NowMicros < killAtMicros;
        }
    }
}

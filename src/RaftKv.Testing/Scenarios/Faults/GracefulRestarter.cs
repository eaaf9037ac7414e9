using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>Restarts a member as a deployment does: the application drains, the member stops, and a new process starts after a downtime.</summary>
/// <param name="cluster">The cluster.</param>
/// <param name="drainApplication">Stops the application on a member.</param>
/// <param name="startNode">Starts a member.</param>
internal sealed class GracefulRestarter(SimulatedCluster cluster, Func<SimulatedNode, Task> drainApplication, Action<SimulatedNode> startNode)
{
    private const long PollMicros = 10_000;

    /// <summary>Begins the restart. It is abandoned if another step ends or starts the member's process.</summary>
    public void BeginRestart(SimulatedNode node, long downtimeMicros)
    {
        if (!node.IsWorking || node.IsPaused)
            return;
        long bootNumber = node.BootNumber;
        Task drainTask = drainApplication(node);
        PollUntil(node, bootNumber, () => drainTask.IsCompleted, () =>
        {
            drainTask.GetAwaiter().GetResult();
            node.Stop();
            PollUntil(node, bootNumber, () => !node.IsWorking, () => ExitProcess(node, downtimeMicros));
        });
    }

    private void ExitProcess(SimulatedNode node, long downtimeMicros)
    {
        node.Exit();
        long restartAtMicros = cluster.NowMicros + downtimeMicros;
        PollUntil(node, node.BootNumber, () => cluster.NowMicros >= restartAtMicros, () => startNode(node));
    }

    private void PollUntil(SimulatedNode node, long bootNumber, Func<bool> condition, Action continuation) => cluster.Events.ScheduleAfter(
        PollMicros, () =>
    {
        if (node.BootNumber != bootNumber)
            return;
        if (!node.IsPaused && condition())
            continuation();
        else
            PollUntil(node, bootNumber, condition, continuation);
    });
}

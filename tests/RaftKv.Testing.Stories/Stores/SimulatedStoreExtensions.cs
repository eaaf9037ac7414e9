using RaftKv.Node.Threads;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>Lets a story use the stores of a simulated cluster.</summary>
internal static class SimulatedStoreExtensions
{
    /// <summary>Creates a store with default options over a member's current process.</summary>
    public static KeyValueStore OpenStore(this SimulatedNode node) =>
        KeyValueStore.Over(node.Requests!, (KeyValueStateMachine)node.Machine!, new() { TimeProvider = node.Requests!.Time });

    /// <summary>Runs the cluster until a call has completed.</summary>
    public static T Await<T>(this SimulatedCluster cluster, ValueTask<T> call)
    {
        Task<T> task = call.AsTaskInPlace();
        cluster.RunUntil(() => task.IsCompleted);
        return task.GetAwaiter().GetResult();
    }
}

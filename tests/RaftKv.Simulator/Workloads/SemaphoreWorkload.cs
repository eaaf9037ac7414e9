using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;

namespace RaftKv.Simulator.Workloads;

/// <summary>Callers on several members compete for a semaphore. It must never have more holders than slots, and every wait must end.</summary>
internal sealed class SemaphoreWorkload(SimulatedApplication app) : FeatureWorkload
{
    private const int Slots = 2;

    private static readonly WaitOptions Options = new() { TimeToLive = TimeSpan.FromSeconds(2), WaitTimeout = Timeout.InfiniteTimeSpan };

    private readonly List<(Replica Replica, SemaphoreHandle Handle)> _holders = [];

    public static void Draw(WorkloadPlan plan)
    {
        plan.Enable();
        plan.Repeat(1 + plan.Random.Next(3), "contend");
    }

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => words is ["contend"]
        ? Task.WhenAll(Enumerable.Range(0, Slots + 3).Select(_ => UseSlotAsync(app.Pick(replica, random), random.Next(1000))))
        : throw UnknownAction(words);

    private Task<bool> UseSlotAsync(Replica replica, int millis) => app.TryAsync(replica, async () =>
    {
        await using SemaphoreHandle handle = await replica.DecoratedStore.Semaphores.AcquireAsync("~semaphore", Slots, Options, replica.Aborting);
        app.MarkExercised(ExercisedFeature.Semaphores);
        _holders.Add((replica, handle));
        _holders.RemoveAll(static holder => !holder.Replica.IsAlive || !holder.Handle.IsHeld);
        app.Require(_holders.Count <= Slots || !app.Monitor.ClockRatesAgree, $"A semaphore with {Slots} slots has {_holders.Count} holders.");
        await replica.DelayAsync(millis);
    });
}

using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;

namespace RaftKv.Simulator.Workloads;

/// <summary>
/// Participants on several members arrive at a barrier one by one, and then reuse it. Only complete groups may pass. Without faults, all must pass.
/// </summary>
internal sealed class BarrierWorkload(SimulatedApplication app) : FeatureWorkload
{
    private const int Rounds = 2;

    private static readonly WaitOptions Options = new() { TimeToLive = TimeSpan.FromSeconds(2), WaitTimeout = TimeSpan.FromSeconds(6) };

    private int _barrierCount;

    public static void Draw(WorkloadPlan plan)
    {
        plan.Enable();
        plan.Repeat(1 + plan.Random.Next(3), "meet");
    }

    public override async Task ActAsync(string[] words, Replica replica, SplittableRandom random)
    {
        if (words is not ["meet"])
            throw UnknownAction(words);
        (string name, int participants, long start) = ($"~barrier{++_barrierCount}", 2 + random.Next(2), app.Now);
        (int arrived, int passed) = (0, 0);
        List<Task> calls = [];
        for (int remaining = Rounds * participants; remaining > 0; remaining--)
        {
            Replica caller = app.Pick(replica, random);
            calls.Add(app.TryAsync(caller, () => PassAsync(caller)));
            await app.Workload.PauseAsync(random.Next(random.Chance(0.3) ? 2 * Second : 10_000));
        }
        await Task.WhenAll(calls);
        app.Require(passed == arrived || !app.MustServeSince(start), $"Only {passed} of {arrived} participants passed {name} in a healthy cluster.");

        async Task PassAsync(Replica caller)
        {
            arrived++;
            await caller.DecoratedStore.Barriers.SignalAndWaitAsync(name, participants, Options);
            app.MarkExercised(ExercisedFeature.Barriers);
            app.Require(
                ++passed <= arrived / participants * participants,
                $"{passed} participants have passed {name}, which needs groups of {participants}, but only {arrived} have arrived.");
        }
    }
}

using RaftKv.Raft;
using RaftKv.Testing.Scenarios;

namespace RaftKv.Simulator.Application;

/// <summary>Collects one workload's steps for a scenario. Each step has a client of its own, so actions can overlap.</summary>
internal sealed class WorkloadPlan(string name, Scenario scenario, SplittableRandom random, List<ScenarioStep> steps)
{
    public Scenario Scenario => scenario;

    public SplittableRandom Random => random;

    /// <summary>Distinguishes the clients from those of a plan with another list of steps.</summary>
    public string ClientPrefix { get; init; } = "a";

    /// <summary>The fault steps after the first second.</summary>
    public ScenarioStep[] Faults { get; } = [.. scenario.Steps.Where(static step => !step.IsAction && step.AtMicros > FeatureWorkload.Second)];

    public void Enable(string settings = "") => Add(0, $"on {settings}".TrimEnd());

    /// <summary>Adds an action on a random member.</summary>
    public void Add(long atMicros, string action) => AddKeyValue(atMicros, $"app {name} {action}");

    /// <summary>Adds an action of the key-value workload on a random member.</summary>
    public void AddKeyValue(long atMicros, string action) =>
        steps.Add(new ScenarioStep(atMicros, $"do {ClientPrefix}{steps.Count} {1 + random.Next(scenario.Members)} {action}"));

    /// <summary>Makes a kind of the application's code throw: once, briefly or for seconds.</summary>
    public void AddThrow(long atMicros, string kind)
    {
        long durationMicros = random.Chance(0.5) ? 0 : 1 + random.Next(random.Chance(0.5) ? 200_000 : 4 * FeatureWorkload.Second);
        steps.Add(new ScenarioStep(Math.Min(atMicros, scenario.RunMicros - 1), $"throw {kind} {durationMicros}"));
    }

    public void Repeat(int count, string action)
    {
        for (int i = 0; i < count; i++)
            Add(DrawTime(), action);
    }

    /// <summary>Returns a time in the run. Half of them are shortly before a fault, so that the fault interrupts the action.</summary>
    public long DrawTime() => Faults.Length == 0 || random.Chance(0.5)
        ? 1 + random.Next(scenario.RunMicros - 1)
        : Faults[random.Next(Faults.Length)].AtMicros - random.Next(random.Chance(0.5) ? 50_000 : FeatureWorkload.Second);
}

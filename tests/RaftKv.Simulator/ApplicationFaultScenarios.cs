using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Simulator.Workloads;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Simulator;

/// <summary>Adds the steps of <see cref="ApplicationFaults"/> to a finished scenario. They have a random source of their own.</summary>
internal static class ApplicationFaultScenarios
{
    private const double ObserverShare = 0.25;

    // The share of the scenarios with the application's workloads.
    private const double DecoratorShare = 0.4;

    public static WorkloadKind DecoratorKind { get; } =
        new("decorators", DecoratorWorkload.Draw, static (app, settings) => new DecoratorWorkload(app, settings));

    /// <param name="scenario">A scenario with its other faults and workloads.</param>
    /// <param name="isForced">Whether to add the steps to every scenario, and not only to a share.</param>
    public static Scenario Add(Scenario scenario, bool isForced)
    {
        SplittableRandom random = new SplittableRandom(scenario.Seed).Fork("throws");
        if ((random.Chance(DecoratorShare) || isForced) && StoreSimulation.HasFeatureWorkloads(scenario))
            scenario = AddDecorators(scenario, random.Fork("decorators"));
        return random.Chance(ObserverShare) || isForced ? AddObservers(scenario, random.Fork("observers")) : scenario;
    }

    private static Scenario AddDecorators(Scenario scenario, SplittableRandom random)
    {
        List<ScenarioStep> steps = [];
        DecoratorKind.Draw(new WorkloadPlan(DecoratorKind.Name, scenario, random, steps) { ClientPrefix = "decorated" });
        return scenario.With([.. steps.Concat(scenario.Steps).OrderBy(static step => step.AtMicros)]);
    }

    private static Scenario AddObservers(Scenario scenario, SplittableRandom random)
    {
        List<ScenarioStep> steps = [];
        WorkloadPlan plan = new("observers", scenario, random, steps);
        foreach (string kind in ApplicationFaults.ObserverKinds)
        {
            for (int count = 1 + random.Next(3); count > 0; count--)
                plan.AddThrow(plan.DrawTime(), kind);
        }
        return scenario.WithAdded(steps);
    }
}

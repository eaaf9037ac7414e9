namespace RaftKv.Simulator.Application;

/// <summary>A workload that a scenario can turn on.</summary>
/// <param name="Name">The word after <c>app</c> in its steps.</param>
/// <param name="Draw">Adds its steps to a scenario.</param>
/// <param name="Create">Creates it for a run, from the words after <c>on</c> in its first step.</param>
internal sealed record WorkloadKind(string Name, Action<WorkloadPlan> Draw, Func<SimulatedApplication, string[], FeatureWorkload> Create);

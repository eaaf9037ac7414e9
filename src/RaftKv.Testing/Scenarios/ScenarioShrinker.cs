namespace RaftKv.Testing.Scenarios;

/// <summary>
/// Minimizes a failing scenario. It removes steps, first in large groups and then singly, as long as the rest still fails (Zeller and Hildebrandt,
/// Simplifying and Isolating Failure-Inducing Input, 2002).
/// </summary>
/// <param name="isFailing">Whether a scenario fails.</param>
/// <param name="runsMax">How many scenarios are tried at most.</param>
internal sealed class ScenarioShrinker(Func<Scenario, bool> isFailing, int runsMax)
{
    /// <summary>The number of scenarios that were tried.</summary>
    public int TriedScenarioCount { get; private set; }

    public Scenario Shrink(Scenario scenario)
    {
        List<ScenarioStep> steps = [.. scenario.Steps];
        bool hasRemovedSteps = true;
        while (hasRemovedSteps && TriedScenarioCount < runsMax)
        {
            hasRemovedSteps = false;
            for (int chunkSize = Math.Max(1, steps.Count / 2); chunkSize >= 1 && TriedScenarioCount < runsMax; chunkSize /= 2)
                hasRemovedSteps |= TryRemoveSteps(scenario, steps, chunkSize);
        }
        return TrimDuration(scenario.With(steps));
    }

    private bool TryRemoveSteps(Scenario scenario, List<ScenarioStep> steps, int chunkSize)
    {
        bool hasRemovedSteps = false;
        for (int start = Math.Max(0, steps.Count - chunkSize); start >= 0 && TriedScenarioCount < runsMax;)
        {
            int count = Math.Min(chunkSize, steps.Count - start);
            List<ScenarioStep> candidate = [.. steps[..start], .. steps[(start + count)..]];
            if (count > 0 && StillFails(scenario.With(candidate)))
            {
                steps.RemoveRange(start, count);
                hasRemovedSteps = true;
            }
            start = start == 0 ? -1 : Math.Max(0, start - chunkSize);
        }
        return hasRemovedSteps;
    }

    // The time between the last step and the healing is often irrelevant, so try without it.
    private Scenario TrimDuration(Scenario scenario)
    {
        long endMicros = scenario.Steps.Count == 0 ? 0 : scenario.Steps[^1].AtMicros + 1;
        Scenario shorterScenario = scenario.With(endMicros, scenario.Steps);
        return TriedScenarioCount < runsMax && StillFails(shorterScenario) ? shorterScenario : scenario;
    }

    private bool StillFails(Scenario scenario)
    {
        TriedScenarioCount++;
        return isFailing(scenario);
    }
}

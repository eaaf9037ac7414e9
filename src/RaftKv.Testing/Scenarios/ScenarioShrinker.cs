namespace RaftKv.Testing.Scenarios;

/// <summary>
/// Minimizes a failing scenario. It removes steps, first in large groups and then singly, as long as the rest still fails (Zeller and Hildebrandt,
/// Simplifying and Isolating Failure-Inducing Input, 2002).
/// </summary>
/// <param name="fails">Whether a scenario fails.</param>
/// <param name="runsMax">How many scenarios are tried at most.</param>
internal sealed class ScenarioShrinker(Func<Scenario, bool> fails, int runsMax)
{
    /// <summary>The number of scenarios that were tried.</summary>
    public int RunCount { get; private set; }

    public Scenario Shrink(Scenario scenario)
    {
        List<ScenarioStep> steps = [.. scenario.Steps];
        bool isShorter = true;
        while (isShorter && RunCount < runsMax)
        {
            isShorter = false;
            for (int size = Math.Max(1, steps.Count / 2); size >= 1 && RunCount < runsMax; size /= 2)
                isShorter |= TryRemoveSteps(scenario, steps, size);
        }
        return TrimDuration(scenario.With(steps));
    }

    private bool TryRemoveSteps(Scenario scenario, List<ScenarioStep> steps, int size)
    {
        bool isShorter = false;
        for (int start = Math.Max(0, steps.Count - size); start >= 0 && RunCount < runsMax;)
        {
            int count = Math.Min(size, steps.Count - start);
            List<ScenarioStep> candidate = [.. steps[..start], .. steps[(start + count)..]];
            if (count > 0 && Fails(scenario.With(candidate)))
            {
                steps.RemoveRange(start, count);
                isShorter = true;
            }
            start = start == 0 ? -1 : Math.Max(0, start - size);
        }
        return isShorter;
    }

    // The time between the last step and the healing is often irrelevant, so try without it.
    private Scenario TrimDuration(Scenario scenario)
    {
        long endMicros = scenario.Steps.Count == 0 ? 0 : scenario.Steps[^1].AtMicros + 1;
        Scenario shorter = scenario.With(endMicros, scenario.Steps);
        return RunCount < runsMax && Fails(shorter) ? shorter : scenario;
    }

    private bool Fails(Scenario scenario)
    {
        RunCount++;
        return fails(scenario);
    }
}

using RaftKv.Raft;
using RaftKv.Testing.Scenarios;

namespace RaftKv.Testing.Stores;

/// <summary>
/// Adds store features and the steps of <see cref="WriteOutcomeWorkload"/> to a random scenario. Each is drawn independently of the faults.
/// </summary>
internal static class WriteOutcomeStepGenerator
{
    private const int ClientCount = 4;
    private const int SparseSlotSteps = 8;

    private static readonly string[] WriteKinds =
        ["compact", "put", "swap", "update", "count", "enqueue", "take", "guarded", "sessions", "overload"];

    public static Scenario AddOutcomeSteps(Scenario scenario)
    {
        SplittableRandom random = new SplittableRandom(scenario.Seed).Fork("outcomes");
        List<ScenarioStep> steps = [.. scenario.Steps];
        string[] kinds = random.Chance(0.6) ? [.. WriteKinds.Where(_ => random.Chance(0.7))] : [];
        long pauseMicrosMax = 200_000 + random.Next(800_000);
        for (long atMicros = random.Next(pauseMicrosMax), stepNumber = 1; kinds.Length > 0 && atMicros < scenario.RunMicros; stepNumber++)
        {
            (int client, int member) = (1 + random.Next(ClientCount), 1 + random.Next(scenario.Members));
            string kind = kinds[random.Next(kinds.Length)];
            steps.Add(new ScenarioStep(atMicros, FormattableString.Invariant($"do o{client} {member} outcome {kind} {stepNumber}")));
            atMicros += 1 + random.Next(pauseMicrosMax);
        }
        steps.AddRange(DrawSparseSlotSteps(scenario));
        Scenario extendedScenario = scenario.With([.. steps.OrderBy(step => step.AtMicros)]);
        foreach (StoreFeatures feature in Enum.GetValues<StoreFeatures>())
            extendedScenario.StoreFeatures |= random.Chance(0.3) ? feature : StoreFeatures.None;
        return extendedScenario;
    }

    private static IEnumerable<ScenarioStep> DrawSparseSlotSteps(Scenario scenario)
    {
        SplittableRandom random = new SplittableRandom(scenario.Seed).Fork("sparse slots");
        // Only members that compare their states notice a difference in their sessions, and only the last build may use sparse slots.
        double share = scenario is { AttestationTicks: > 0, Build: SimulatedBuildCatalog.LastBuild } ? 0.6 : 0.12;
        for (int stepNumber = random.Chance(share) ? SparseSlotSteps : 0; stepNumber > 0; stepNumber--)
        {
            yield return new ScenarioStep(
                random.Next(scenario.RunMicros),
                FormattableString.Invariant($"do o0 {1 + random.Next(scenario.Members)} outcome sparse {stepNumber}"));
        }
    }
}

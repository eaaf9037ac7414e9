using RaftKv.Raft;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;
using RaftKv.Testing.World;

namespace RaftKv.Simulator;

/// <summary>Draws the combinations that the other generators keep apart, because each needs its own timing or excuses a check.</summary>
internal static class RareCombinations
{
    private const long Second = 1_000_000;

    // FaultTracker does not know that a witness has no data, and the witness must stay the last node.
    private static readonly string[] FaultsBesideWitness =
    [
        "clock", "clog", "crash", "cut", "fill", "flushfails", "flushpower", "hang", "installpower", "isolate", "jump", "kill", "memory", "part",
        "pause", "power", "refuse", "reject", "slow", "stop", "storepower", "transfer", "weather", "writefails",
    ];

    private static readonly (string Name, Func<ulong, SplittableRandom, Scenario> Draw)[] Kinds =
    [
        ("early-loss", LoseDiskEarly),
        ("second-damage", DamageTwoOfFive),
        ("lasting-peers", DrawLastingWithPeers),
        ("lasting-lease-reads", static (seed, random) => StoreSimulation.UseLeaseReads(DrawLasting(seed, random))),
        ("lasting-budget", DrawLastingWithTightBudget),
        ("lasting-quota", DrawLastingWithQuota),
        ("witness", DrawWitnessWithShortFaults),
        ("pattern", DrawPatternWithOtherWorkloads),
        ("missed-runs", RunAllOnWrongClock),
        ("listings", OmitFilesFromListings),
    ];

    public static string[] Names { get; } = [.. Kinds.Select(static kind => kind.Name)];

    /// <summary>Returns a seed's scenario for one of <see cref="Names"/>.</summary>
    public static Scenario Draw(ulong seed, string name) =>
        Array.Find(Kinds, kind => kind.Name == name).Draw(seed, new SplittableRandom(seed).Fork(name));

    // A disk is lost between the start and the time when every voter has recorded its identity. An isolated member prolongs that time. The other
    // faults begin later, because the loss is detected only while the members that have data are reachable (docs/guarantees.md).
    private static Scenario LoseDiskEarly(ulong seed, SplittableRandom random)
    {
        int memberCount = random.Chance(0.7) ? 3 : 5;
        (int victim, long lossMicros) = (1 + random.Next(memberCount), random.Next(3 * Second));
        Scenario ordinary = DrawShortFaults(seed, random, memberCount, ScenarioGenerator.FaultNames);
        Scenario scenario = ordinary.With([.. ordinary.Steps.Where(step => step.IsAction || step.AtMicros > lossMicros + (5 * Second))]);
        List<ScenarioStep> steps = [new(lossMicros, $"wipe {victim}"), new(lossMicros + random.Next(Second), $"start {victim}")];
        if (random.Chance(0.7))
        {
            steps.Add(new(random.Next(Math.Min(lossMicros, Second) + 1), $"isolate {1 + random.Next(memberCount)}"));
            steps.Add(new(lossMicros + random.Next(2 * Second), "mend"));
        }
        scenario.AllowsUnsettledDamage = true;
        return scenario.WithAdded(steps);
    }

    // Slow disks prolong the addition of a sixth member, so that both members are damaged during it.
    private static Scenario DamageTwoOfFive(ulong seed, SplittableRandom random)
    {
        Scenario scenario = DrawShortFaults(seed, random, memberCount: 5, ScenarioGenerator.FaultNames);
        long changeMicros = (5 * Second / 2) + random.Next(Second);
        List<ScenarioStep> steps = [new(changeMicros, "come")];
        steps.AddRange(Enumerable.Range(1, 5).Select(member => new ScenarioStep(changeMicros, $"slow {member} {10_000 << random.Next(4)}")));
        foreach (int victim in Enumerable.Range(1, 5).OrderBy(_ => random.NextUInt64()).Take(2))
        {
            long damageMicros = changeMicros + 1 + random.Next(Second / 4);
            steps.Add(new(damageMicros, $"{((string[])["wipe", "wipe", "logdeleted", "statedeleted"])[random.Next(4)]} {victim}"));
            steps.Add(new(damageMicros + random.Next(Second), $"start {victim}"));
        }
        scenario.AllowsUnsettledDamage = true;
        return scenario.WithAdded(steps);
    }

    // Without zones and ordinals, the cluster has no reason to move a healthy member's vote.
    private static Scenario DrawLastingWithPeers(ulong seed, SplittableRandom random)
    {
        Scenario lasting = ProgressScenarioGenerator.Generate(seed, new KeyValueWorkload(), random, hasWitness: false);
        Scenario scenario = lasting.With([.. lasting.Steps.Select(static step => step.Words == "learner" ? step with { Words = "come" } : step)]);
        (scenario.Peers, scenario.ExtraGroupCount) = (new PeersSettings(scenario.Members) { IsListed = random.Chance(0.5) }, 0);
        return scenario;
    }

    // A request that times out after a second cannot wait for slow flushes, so Progress is demanded only without them.
    private static Scenario DrawLastingWithTightBudget(ulong seed, SplittableRandom random)
    {
        Scenario scenario = DrawLasting(seed, random);
        scenario.StoreFeatures |= StoreFeatures.TightMemoryBudget;
        scenario.RequiresProgress = scenario.FlushMicrosMax == 0;
        return scenario;
    }

    // A full store refuses puts, so Progress is not demanded.
    private static Scenario DrawLastingWithQuota(ulong seed, SplittableRandom random)
    {
        Scenario scenario = DrawLasting(seed, random, SimulatedBuildCatalog.LastBuild);
        scenario.RequiresProgress = false;
        return StoreSimulation.AddWorkloads(scenario, random, share: 0.1, required: "quota");
    }

    private static Scenario DrawWitnessWithShortFaults(ulong seed, SplittableRandom random)
    {
        int fullMemberCount = random.Chance(0.8) ? 2 : 4;
        Scenario scenario = DrawShortFaults(seed, random, fullMemberCount, FaultsBesideWitness).WithAdded([new(0, "witness")]);
        scenario.ExtraGroupCount = random.Chance(0.3) ? 4 + random.Next(8) : 0;
        return scenario.Build == SimulatedBuildCatalog.FirstBuild ? scenario : StoreSimulation.AddWorkloads(scenario, random, share: 0.25);
    }

    // The pattern's data would exceed the quota.
    private static Scenario DrawPatternWithOtherWorkloads(ulong seed, SplittableRandom random)
    {
        Scenario scenario = DrawShortFaults(seed, random, memberCount: 3, ScenarioGenerator.FaultNames, SimulatedBuildCatalog.LastBuild);
        scenario = StoreSimulation.AddWritePattern(Without(StoreSimulation.AddWorkloads(scenario, random, share: 0.25), " app quota "), random);
        scenario.StoreFeatures |= random.Chance(0.5) ? StoreFeatures.BoundedHistory : StoreFeatures.None;
        return scenario;
    }

    private static Scenario RunAllOnWrongClock(ulong seed, SplittableRandom random)
    {
        Scenario scenario = StoreSimulation.AddWorkloads(LongScenarios.Draw(seed, hasLargeClockError: true), random, share: 0, required: "jobs");
        return Replace(scenario, "jobs on RunOnce", "jobs on RunAll");
    }

    private static Scenario OmitFilesFromListings(ulong seed, SplittableRandom random)
    {
        Scenario scenario = DrawShortFaults(seed, random, memberCount: 3, ScenarioGenerator.FaultNames, SimulatedBuildCatalog.LastBuild);
        // This step does nothing in a scenario without backups.
        return scenario.WithAdded([new(1 + random.Next(4 * Second), $"do l0 {1 + random.Next(3)} backup target omits {2000 + random.Next(6000)}")]);
    }

    private static Scenario DrawLasting(ulong seed, SplittableRandom random, int? build = null) =>
        ProgressScenarioGenerator.Generate(seed, new KeyValueWorkload(), random, hasWitness: random.Chance(0.3), build);

    // The faults are rare, so that they seldom keep the combination from taking effect.
    public static Scenario DrawShortFaults(
        ulong seed, SplittableRandom random, int memberCount, IEnumerable<string> faults, int? build = null, double faultShare = 0.2)
    {
        KeyValueWorkload workload = new();
        return workload.ExtendScenario(ScenarioGenerator.Generate(seed, workload, new SwarmOptions
        {
            Members = memberCount,
            RunMicros = (6 * Second) + random.Next(3 * Second),
            ActionsPerSecond = 10 + random.Next(20),
            Build = build ?? SimulatedBuildCatalog.FirstBuild + random.Next(SimulatedBuildCatalog.LastBuild),
            AttestationTicks = random.Chance(0.5) ? 0 : 1 + random.Next(40),
            FaultsPerSecond = faults.Where(_ => random.Chance(faultShare)).ToDictionary(static fault => fault, static _ => 0.2),
        }));
    }

    private static Scenario Without(Scenario scenario, string words) =>
        scenario.With([.. scenario.Steps.Where(step => !step.Words.Contains(words, StringComparison.Ordinal))]);

    private static Scenario Replace(Scenario scenario, string words, string replacement) =>
        scenario.With([.. scenario.Steps.Select(step => step with { Words = step.Words.Replace(words, replacement, StringComparison.Ordinal) })]);
}

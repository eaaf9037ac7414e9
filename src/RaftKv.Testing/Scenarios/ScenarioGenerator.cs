using System.Globalization;
using RaftKv.Raft;

namespace RaftKv.Testing.Scenarios;

/// <summary>Generates scenarios. All steps and their times are derived from the seed before the run starts.</summary>
internal static class ScenarioGenerator
{
    // Twice the mean duration of a fault. The final healing ends the faults that are still active.
    private const double FaultDurationScaleSeconds = 2.0;

    // The mean time between two members in a rolling upgrade.
    private const double UpgradeIntervalSeconds = 0.7;

    // The other scenarios find a full disk through a failing write of the log.
    private const double LogReserveShare = 0.8;

    /// <summary>
    /// The faults that can be generated, by the first word of their steps. <see cref="SwarmOptions.HoldsFormat"/> adds <c>activate</c>.
    /// </summary>
    public static IReadOnlyList<string> FaultNames { get; } =
    [
        "clock", "clog", "come", "copy", "crash", "cut", "demote", "distort", "downgrade", "fill", "flushfails", "flushpower", "hang",
        "installpower", "isolate", "jump", "kill", "leave", "loses", "logloses", "logrot", "logstrays", "memory", "part", "pause", "power",
        "refuse", "reject", "replace", "rollout", "rot", "slow", "stop", "storepower", "strays", "transfer", "weather", "wipe", "writefails",
    ];

    /// <summary>The faults of a single connection, which <see cref="SwarmOptions"/> draws separately.</summary>
    public static IReadOnlyList<string> ConnectionFaultNames { get; } = ["breakmain", "breakurgent", "stallmain", "stallurgent"];

    private static readonly SortedSet<string> FaultsThatMayHitAddedMembers = new(StringComparer.Ordinal)
    {
        "copy", "crash", "demote", "distort", "downgrade", "isolate", "kill", "leave", "logloses", "logrot", "logstrays", "loses", "pause",
        "replace", "rot", "strays", "wipe",
    };

    public static Scenario Generate(ulong seed, Workload workload) =>
        (workload.UsesProgressScenarios ? ProgressScenarioGenerator.TryGenerate(seed, workload) : null)
        ?? workload.ExtendScenario(Generate(seed, workload, SwarmOptions.Generate(new SplittableRandom(seed).Fork("swarm"))));

    public static Scenario Generate(ulong seed, Workload workload, SwarmOptions swarm)
    {
        SplittableRandom random = new(seed);
        List<ScenarioStep> steps = [.. workload.Prologue(swarm.Members).Select(words => new ScenarioStep(0, $"do {words}"))];
        SplittableRandom actionRandom = random.Fork("actions");
        double meanIntervalMicros = 1_000_000 / swarm.ActionsPerSecond;
        for (long atMicros = 1, actionNumber = 1; atMicros < swarm.RunMicros; atMicros +=
            RandomDelayMicros(actionRandom, meanIntervalMicros), actionNumber++)
            steps.Add(new ScenarioStep(atMicros, $"do {workload.Draw(actionRandom, swarm.Members, actionNumber)}"));
        foreach ((string faultName, double faultsPerSecond) in swarm.FaultsPerSecond)
        {
            SplittableRandom faultRandom = random.Fork(faultName);
            long atMicros = RandomDelayMicros(faultRandom, 1_000_000 / faultsPerSecond);
            for (; atMicros < swarm.RunMicros; atMicros += RandomDelayMicros(faultRandom, 1_000_000 / faultsPerSecond))
                steps.AddRange(GenerateFaultSteps(faultName, atMicros, swarm.Members, faultRandom));
        }
        return new Scenario
        {
            Seed = seed,
            Members = swarm.Members,
            RunMicros = swarm.RunMicros,
            Build = swarm.Build,
            AttestationTicks = swarm.AttestationTicks,
            HoldsFormat = swarm.HoldsFormat,
            EntryWindowBytes = swarm.EntryWindowBytes,
            HasLogReserve = random.Fork("log reserve").Chance(LogReserveShare),
            Steps = [.. steps.Where(step => step.AtMicros < swarm.RunMicros).OrderBy(step => step.AtMicros)],
        };
    }

    private static long RandomDelayMicros(SplittableRandom random, double meanIntervalMicros) =>
        1 + (long)(-Math.Log(1 - random.NextDouble()) * meanIntervalMicros);

    private static IEnumerable<ScenarioStep> GenerateFaultSteps(string faultName, long atMicros, int memberCount, SplittableRandom random)
    {
        if (faultName == "rollout")
        {
            foreach (ScenarioStep step in RollingUpgradeSteps(atMicros, memberCount, random))
                yield return step;
            yield break;
        }
        // The faults in FaultsThatMayHitAddedMembers can also hit the first member that was added later.
        int member = 1 + random.Next(memberCount + (FaultsThatMayHitAddedMembers.Contains(faultName) ? 1 : 0));
        int otherMember = 1 + random.Next(memberCount);
        yield return new ScenarioStep(atMicros, faultName switch
        {
            "clock" => FormatInvariant($"clock {member} {50 + random.Next(150)}"),
            "clog" or "cut" or "refuse" or "reject" => FormatInvariant($"{faultName} {member} {otherMember}"),
            _ when ConnectionFaultNames.Contains(faultName) => FormatInvariant($"{faultName} {member} {otherMember}"),
            "activate" or "come" => faultName,
            "jump" => FormatInvariant($"jump {member} {1 + random.Next(60)}"),
            "part" => FormatInvariant($"part {1 + random.Next((1 << memberCount) - 1)}"),
            "power" or "storepower" => FormatInvariant($"{faultName} {member} {1 + random.Next(40)}"),
            "flushpower" => FormatInvariant($"{faultName} {member} {1 + random.Next(6)}"),
            "installpower" => FormatInvariant($"{faultName} {1 + random.Next(12)}"),
            "rot" or "logrot" => FileDamageStep(faultName, member, random.Next(1 << 20)),
            "distort" => FormatInvariant($"{faultName} {member} {random.Next(1 << 20)}"),
            "memory" => FormatInvariant($"memory {member} {(random.Chance(0.3) ? 0 : random.Next(2000))}"),
            "slow" => FormatInvariant($"slow {member} {10_000 << random.Next(5)}"),
            "weather" => RandomNetworkFaultStep(random),
            _ => FormatInvariant($"{faultName} {member}"),
        });
        foreach (string recoveryStep in RecoverySteps(faultName, member))
        {
            atMicros += RandomDelayMicros(random, FaultDurationScaleSeconds * 500_000);
            yield return new ScenarioStep(atMicros, recoveryStep);
        }
    }

    // One damage in four takes the whole files instead of a bit.
    private static string FileDamageStep(string faultName, int member, int place) => place % 4 != 0
        ? FormatInvariant($"{faultName} {member} {place}")
        : FormatInvariant($"{(faultName == "rot" ? "statedeleted" : "logdeleted")} {member}");

    // Returns the steps that end a fault. Damage is followed by a restart, because it shows only then.
    private static string[] RecoverySteps(string faultName, int member) => faultName switch
    {
        "crash" or "flushfails" or "flushpower" or "kill" or "power" or "rot" or "loses" or "stop" or "storepower"
            or "strays" or "wipe" or "writefails" => [FormatInvariant($"start {member}")],
        "logrot" or "logloses" or "logstrays" => [FormatInvariant($"kill {member}"), FormatInvariant($"start {member}")],
        "copy" => [FormatInvariant($"restore {member}"), FormatInvariant($"start {member}")],
        "demote" => [FormatInvariant($"promote {member}")],
        "downgrade" => [FormatInvariant($"upgrade {member}")],
        "installpower" => ["revive"],
        "cut" or "clog" or "isolate" or "part" or "reject" => ["mend"],
        _ when ConnectionFaultNames.Contains(faultName) => ["mend"],
        "fill" => [FormatInvariant($"empty {member}")],
        "hang" => [FormatInvariant($"unhang {member}")],
        "pause" => [FormatInvariant($"resume {member}")],
        "memory" => [FormatInvariant($"room {member}")],
        "slow" => [FormatInvariant($"slow {member} 2000")],
        "clock" => [FormatInvariant($"clock {member} 100")],
        _ => [],
    };

    // Upgrades the members one at a time, beginning with a random one.
    private static IEnumerable<ScenarioStep> RollingUpgradeSteps(long atMicros, int memberCount, SplittableRandom random)
    {
        int firstMemberIndex = random.Next(memberCount);
        for (int i = 0; i < memberCount; i++, atMicros += RandomDelayMicros(random, UpgradeIntervalSeconds * 1_000_000))
            yield return new ScenarioStep(atMicros, FormatInvariant($"upgrade {1 + ((firstMemberIndex + i) % memberCount)}"));
    }

    private static string RandomNetworkFaultStep(SplittableRandom random) => random.Chance(0.3)
        ? "weather 0 0 0 0 500"
        : string.Create(
            CultureInfo.InvariantCulture,
            $"weather {RandomPerMilleOrZero(random, 250)} {RandomPerMilleOrZero(random, 200)} {RandomPerMilleOrZero(random, 100)} "
            + $"{RandomPerMilleOrZero(random, 50)} {500 + random.Next(60_000)}");

    private static int RandomPerMilleOrZero(SplittableRandom random, int max) => random.Chance(0.5) ? random.Next(max) : 0;

    private static string FormatInvariant(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}

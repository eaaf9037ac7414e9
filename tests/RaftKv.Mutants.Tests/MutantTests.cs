using System.Globalization;
using RaftKv.Etcd.Tests.Simulation;
using RaftKv.Raft.Tests.Schedules;
using RaftKv.Simulator;
using RaftKv.Testing;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Recovery;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;
using RaftKv.Tests.Coordination;
using RaftKv.Tests.Damage;
using RaftKv.Tests.Objects.Upgrades;

namespace RaftKv.Mutants.Tests;

/// <summary>Known bugs, one at a time: the random schedules find those of the protocol, and the simulator all others.</summary>
public sealed class MutantTests
{
    private static readonly int SeedsMax =
        int.Parse(Environment.GetEnvironmentVariable("RAFTKV_MUTANT_SEEDS") ?? "300", CultureInfo.InvariantCulture);

    private static readonly Dictionary<string, Mutant> All = Catalog.Read().ToDictionary(mutant => mutant.Name);
    private static readonly Simulation Upgrades = new(() => new UpgradeWorkload());

    // The first prefix that matches a mutant's name applies.
    private static readonly (string Prefix, string? Workload, bool NeedsLong)[] Workloads =
    [
        ("QueueGroup", "queue-groups", false),
        ("Job", "jobs", true), ("Expiry", "expiry", true), ("Queue", "queues", false), ("CoordinationMisses", "ranges", false),
        ("CoordinationReadsDropped", "ranges", false), ("Coordination", "locks", false), ("Barrier", "barriers", false),
        ("Feed", "feeds", false),
        ("Semaphore", "semaphores", false), ("Quota", "quota", false), ("Update", "updates", false), ("Election", "elections", false),
        ("Pattern", "patterns", false), ("Decorator", "decorators", false), ("Flood", "floods", false), ("Drain", "drains", false),
        ("Partition", "partitions", false), ("Prefix", "prefixes", false), ("View", "copies", false),
    ];

    /// <summary>The mutants that RAFTKV_MUTANTS names, or all.</summary>
    internal static string[] Chosen { get; } =
        Environment.GetEnvironmentVariable("RAFTKV_MUTANTS")?.Split(',', StringSplitOptions.RemoveEmptyEntries) ?? [.. All.Keys];

    public static TheoryData<string> Names => [.. Chosen.Where(name => !SearchMutantTests.Owns(name))];

    [Theory(SkipTestWithoutData = true)]
    [MemberData(nameof(Names))]
    public void A_mutant_is_caught(string name)
    {
        Mutant mutant = All[name];
        Func<string?>[]? rows = mutant.TestName is { } test ? TestRows.Of(test) : null;
        SeedSearch search = new(mutant, seed => rows is null ? Draw(mutant, seed) : rows.ElementAtOrDefault((int)seed - 1), SearchWarnings.Add);

        (ulong Seed, string Failure)? found = search.Find(SeedsMax);

        Assert.True(
            found is not null,
            $"{name} survived its hint and {SeedsMax} other seeds. If it is rare, give it a scenario (tests/RaftKv.Mutants/README.md). To search "
            + $"further, run: RAFTKV_MUTANT_SEEDS=20000 RAFTKV_REWRITE=1 RAFTKV_MUTANTS={name} dotnet run --project tests/RaftKv.Mutants");
        if (found.Value.Seed != mutant.Seed && Environment.GetEnvironmentVariable("RAFTKV_REWRITE") == "1")
            Catalog.Record(mutant, found.Value.Seed);
        TestContext.Current.TestOutputHelper?.WriteLine($"seed {found.Value.Seed}: {found.Value.Failure}");
    }

    private static Func<string?>? Draw(Mutant mutant, ulong seed) =>
        mutant.Name.StartsWith("SlowLeader", StringComparison.Ordinal) ? () => SlowLeaderStory.Run(seed)
        : mutant.Name.StartsWith("WitnessData", StringComparison.Ordinal) ? () => WitnessDataStory.Run(seed)
        : mutant.Project == "RaftKv.Raft" && !NeedsSimulator(mutant) ? () => RunSchedule(mutant, seed)
        : mutant.Project == "RaftKv.Etcd" ? () => RunDeadlines(seed)
        : mutant.Name.StartsWith("OnlyCopy", StringComparison.Ordinal) ? () => DamagedHistoryStory.Run(seed, Node.MemberKind.Learner)
        : mutant.Name.StartsWith("Attestation", StringComparison.Ordinal) ? () => ExpensiveHistoryStory.Run(seed)
        : mutant.Name.StartsWith("Upgrade", StringComparison.Ordinal) ? () => Upgrades.Run(seed).Failure
        : mutant.Name.StartsWith("PartialRestore", StringComparison.Ordinal) ? () => PartialRestoreStory.Run(seed)
        : mutant.Name.StartsWith("LostDirectory", StringComparison.Ordinal) ? () => LostDirectoryStory.Run(seed)
        : mutant.Name.StartsWith("Urgent", StringComparison.Ordinal) ? () => NarrowLinkStory.Run(seed)
        : mutant.Name.StartsWith("Growth", StringComparison.Ordinal) ? () => GrowthStory.Run(seed)
        : mutant.Name.StartsWith("FormerWitness", StringComparison.Ordinal) ? () => WitnessStory.Run(seed)
        : mutant.Name.StartsWith("LogMove", StringComparison.Ordinal) ? () => LogMoveStory.Run(seed)
        : mutant.Name.StartsWith("BrokenHold", StringComparison.Ordinal) ? () => BrokenHoldStory.Run(seed)
        : mutant.Name.StartsWith("BulkRelease", StringComparison.Ordinal) ? () => BulkReleaseStory.Run(seed)
        : mutant.Name.StartsWith("Origin", StringComparison.Ordinal) ? () => MistakenRestoreStory.Run(seed)
        : mutant.Name.StartsWith("MachineBackup", StringComparison.Ordinal) ? () => MachineBackupWorkload.Simulation.Run(seed).Failure
        : mutant.Name.StartsWith("Outcome", StringComparison.Ordinal) ? () => OutcomeStory.Run(seed)
        : mutant.Name.StartsWith("LocalCrash", StringComparison.Ordinal) ? () => LocalStoreStory.Run(seed, exploresCrashStates: true)
        : mutant.Name.StartsWith("LocalStore", StringComparison.Ordinal) ? () => LocalStoreStory.Run(seed)
        : ScenarioOf(mutant, seed) is { } scenario ? () => StoreSimulation.Runner.Run(scenario).Failure
        : null;

    private static bool NeedsSimulator(Mutant mutant) =>
        mutant.Name.StartsWith("Progress", StringComparison.Ordinal) || mutant.Name.StartsWith("Reported", StringComparison.Ordinal);

    // To save time, the mutant of a workload skips the seeds without that workload, and the others run only the key-value workload.
    private static Scenario? ScenarioOf(Mutant mutant, ulong seed)
    {
        if (Catalog.ScenarioOf(mutant, seed) is { } text)
            return Scenario.Parse(text);
        if (mutant.Name.StartsWith("Placement", StringComparison.Ordinal))
            return PlacementScenarios.Draw(seed);
        if (mutant.Name.StartsWith("Peers", StringComparison.Ordinal))
            return StoreSimulation.IsOrderly(seed) ? StoreSimulation.Draw(seed) : null;
        if (mutant.Name.StartsWith("Regrown", StringComparison.Ordinal))
            return StoreSimulation.ForcesCluster(seed) ? StoreSimulation.Draw(seed) : null;
        if (mutant.Name.StartsWith("Observer", StringComparison.Ordinal))
            return StoreSimulation.Draw(seed) is var observed && StoreSimulation.HasThrowingObservers(observed) ? observed : null;
        (_, string? workload, bool needsLong) = Array.Find(Workloads, one => mutant.Name.StartsWith(one.Prefix, StringComparison.Ordinal));
        if (workload is null)
            return StoreSimulation.DrawKeyValue(seed);
        return (!needsLong || StoreSimulation.IsLong(seed)) && StoreSimulation.Draw(seed) is var drawn && StoreSimulation.HasWorkload(drawn, workload)
            ? drawn
            : null;
    }

    // A mutant is switched on for one thread, so the story must not follow an await.
    private static string? RunDeadlines(ulong seed)
    {
        MemoryCluster cluster = MemoryCluster.StartAsync(members: 1).GetAwaiter().GetResult();
        try
        {
            return new DeadlineStory(seed).RunAsync(cluster.Members[0]).GetAwaiter().GetResult();
        }
        finally
        {
            cluster.DisposeAsync().AsTask().GetAwaiter().GetResult();
        }
    }

    private static string? RunSchedule(Mutant mutant, ulong seed)
    {
        // A protocol mutant's scenario is a list of commands, which no seed varies. If it stops failing, the random schedules take over.
        string[] lines = Catalog.ScenarioOf(mutant, seed)?.Split(['\r', '\n'], StringSplitOptions.RemoveEmptyEntries) ?? [];
        if (Failure.Of([.. lines.Where(line => !line.StartsWith('#'))]) is { } failure)
            return failure.Claim;
        try
        {
            new Schedule(seed).Run();
            return null;
        }
        catch (Exception broken)
        {
            return Failure.ClaimOf(broken);
        }
    }
}

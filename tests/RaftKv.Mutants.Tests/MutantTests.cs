using RaftKv.Etcd.Tests.Simulation;
using RaftKv.Raft.Tests.Schedules;
using RaftKv.Simulator;
using RaftKv.Testing;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;
using RaftKv.Tests.Damage;
using RaftKv.Tests.Objects.Upgrades;

namespace RaftKv.Mutants.Tests;

/// <summary>Known bugs, one at a time: the random schedules find those of the protocol, and the simulator all others.</summary>
public sealed class MutantTests
{
    // The rarest are found by one seed in a thousand, and any change of what members do deals the seeds anew.
    private const int SeedsMax = 20_000;

    private static readonly Dictionary<string, Mutant> All = Catalog.Read().ToDictionary(mutant => mutant.Name);
    private static readonly Simulation Upgrades = new(() => new UpgradeWorkload());

    // The first prefix that matches a mutant's name applies.
    private static readonly (string Prefix, string? Workload, bool NeedsLong)[] Workloads =
    [
        ("Job", "jobs", true), ("Expiry", "expiry", true), ("Queue", "queues", false), ("CoordinationMisses", "ranges", false),
        ("CoordinationReadsDropped", "ranges", false), ("Coordination", "locks", false), ("Barrier", "barriers", false),
        ("Semaphore", "semaphores", false), ("Quota", "quota", false), ("Update", "updates", false), ("Election", "elections", false),
        ("Pattern", "patterns", false), ("Decorator", "decorators", false),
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
        Find? find = Try(mutant, mutant.Seed);
        if (find is null && Environment.GetEnvironmentVariable("RAFTKV_REWRITE") == "1")
        {
            find = Search(mutant);
            Assert.True(find is not null, $"{name} survived {SeedsMax} seeds.");
            Catalog.Record(mutant, find.Seed);
        }

        Assert.True(
            find is not null,
            $"The recorded seed {mutant.Seed} does not catch {name}, or also fails without it. To search for a new seed and record it, run: "
            + $"RAFTKV_REWRITE=1 RAFTKV_MUTANTS={name} dotnet run --project tests/RaftKv.Mutants");
        TestContext.Current.TestOutputHelper?.WriteLine($"seed {find.Seed}: {find.Failure}");
    }

    private static Find? Search(Mutant mutant) => Enumerable.Range(1, SeedsMax).Chunk(4 * Environment.ProcessorCount)
        .SelectMany(seeds => seeds.AsParallel().AsOrdered().Select(seed => Try(mutant, (ulong)seed)).ToArray())
        .FirstOrDefault(find => find is not null);

    // A seed that fails without the mutant proves nothing about it.
    private static Find? Try(Mutant mutant, ulong seed) =>
        ActiveMutant.With(mutant.Name, () => Run(mutant, seed)) is { } failure && Run(mutant, seed) is null ? new Find(seed, failure) : null;

    private static string? Run(Mutant mutant, ulong seed) =>
        mutant.Project == "RaftKv.Raft" && !mutant.Name.StartsWith("Progress", StringComparison.Ordinal) ? RunSchedule(seed)
        : mutant.Project == "RaftKv.Etcd" ? RunDeadlines(seed)
        : mutant.Name.StartsWith("OnlyCopy", StringComparison.Ordinal) ? DamagedHistoryStory.Run(seed, Node.MemberKind.Learner)
        : mutant.Name.StartsWith("Attestation", StringComparison.Ordinal) ? ExpensiveHistoryStory.Run(seed)
        : mutant.Name.StartsWith("Upgrade", StringComparison.Ordinal) ? Upgrades.Run(seed).Failure
        : mutant.Name.StartsWith("PartialRestore", StringComparison.Ordinal) ? PartialRestoreStory.Run(seed)
        : mutant.Name.StartsWith("Outcome", StringComparison.Ordinal) ? OutcomeStory.Run(seed)
        : mutant.Name.StartsWith("LocalCrash", StringComparison.Ordinal) ? LocalStoreStory.Run(seed, exploresCrashStates: true)
        : mutant.Name.StartsWith("LocalStore", StringComparison.Ordinal) ? LocalStoreStory.Run(seed)
        : ScenarioOf(mutant, seed) is { } scenario ? StoreSimulation.Runner.Run(scenario).Failure
        : null;

    // To save time, the mutant of a workload skips the seeds without that workload, and the others run only the key-value workload.
    private static Scenario? ScenarioOf(Mutant mutant, ulong seed)
    {
        if (Catalog.ScenarioOf(mutant, seed) is { } text)
            return Scenario.Parse(text);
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

    private static string? RunSchedule(ulong seed)
    {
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

    private sealed record Find(ulong Seed, string Failure);
}

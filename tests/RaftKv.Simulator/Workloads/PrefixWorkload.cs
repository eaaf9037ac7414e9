using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Simulator.Workloads;

/// <summary>Tenants use the same names behind neighboring prefixes. Each must see only its own keys, and write no others.</summary>
internal sealed class PrefixWorkload(SimulatedApplication app) : FeatureWorkload
{
    // The share of the scenarios with the application's workloads.
    private const double Share = 0.12;

    private const string Root = "~tenants/";

    // A name that lost its prefix would appear here.
    private const string Names = "~tenant-names/";

    private static readonly string[] Tenants = ["1", "10", "2"];
    private static readonly LockOptions Options = new() { TimeToLive = TimeSpan.FromSeconds(2), WaitTimeout = Timeout.InfiniteTimeSpan };

    // These references also keep a garbage collection from replacing a prefixed store, which would change the run.
    private readonly HashSet<IKeyValueStore> _stores = [];
    private readonly List<(Replica Replica, int Tenant, LockHandle Handle)> _holders = [];

    public static WorkloadKind Kind { get; } = new("prefixes", Draw, static (app, _) => new PrefixWorkload(app));

    /// <summary>Adds the workload to a share of the finished scenarios. It has a random source of its own, so no other step changes.</summary>
    public static Scenario AddTo(Scenario scenario)
    {
        SplittableRandom random = new SplittableRandom(scenario.Seed).Fork("behind prefixed stores");
        if (!random.Chance(Share) || !StoreSimulation.HasFeatureWorkloads(scenario))
            return scenario;
        List<ScenarioStep> steps = [];
        Draw(new WorkloadPlan(Kind.Name, scenario, random, steps) { ClientPrefix = "tenant" });
        return scenario.WithAdded(steps);
    }

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => words is ["contend"]
        ? Task.WhenAll(Enumerable.Range(0, 5).Select(caller => UseAsync(app.Pick(replica, random), caller % Tenants.Length, random.Next(200))))
        : throw UnknownAction(words);

    public override async Task FinishAsync()
    {
        foreach (KeyValue stray in await app.ReadAsync(Names))
            app.Fail($"The key {stray.KeyText} was written without its prefix.");
        KeyValue[] owners = [.. (await app.ReadAsync(Root)).Where(IsOwnerKey)];
        foreach (KeyValue pair in owners)
            app.Require(pair.KeyText == $"{Root}{pair.ValueText}/{Names}owner", $"Tenant {pair.ValueText} has written the key {pair.KeyText}.");
        foreach (int tenant in owners.Select(static pair => Array.IndexOf(Tenants, pair.ValueText)).Where(static index => index >= 0))
            await app.RetryAsync(leader => RequireOnlyOwnKeysAsync(leader.Store.WithPrefix($"{Root}{Tenants[tenant]}/"), tenant));
    }

    private static void Draw(WorkloadPlan plan)
    {
        plan.Enable();
        plan.Repeat(3 + plan.Random.Next(3), "contend");
    }

    private static bool IsOwnerKey(KeyValue pair) => pair.KeyText.EndsWith("/owner", StringComparison.Ordinal);

    private Task<bool> UseAsync(Replica replica, int tenant, int holdMillis) => app.TryAsync(replica, async () =>
    {
        IKeyValueStore store = replica.DecoratedStore.WithPrefix(Root).WithPrefix($"{Tenants[tenant]}/");
        _stores.Add(store);
        await using LockHandle handle = await store.Locks.AcquireAsync($"{Names}lock", Options, replica.Aborting);
        app.MarkExercised(ExercisedFeature.Locks);
        _holders.Add((replica, tenant, handle));
        _holders.RemoveAll(static holder => !holder.Replica.IsAlive || !holder.Handle.IsHeld);
        app.Require(
            _holders.Count(holder => holder.Tenant == tenant) <= 1 || !app.Monitor.ClockRatesAgree, "A lock behind a prefix has two holders.");
        Operation item = await store.Queues.PrepareEnqueueAsync($"{Names}queue", default, group: "g");
        await store.TransactAsync(Transaction.Always(Operation.Put($"{Names}owner", Tenants[tenant]), item));
        await replica.DelayAsync(holdMillis);
        await RequireOnlyOwnKeysAsync(store, tenant);
    });

    private async Task RequireOnlyOwnKeysAsync(IKeyValueStore store, int tenant)
    {
        string[] owners = [.. (await store.RangeAsync(KeyRange.All)).Items.Where(IsOwnerKey).Select(static pair => pair.ValueText)];
        app.Require(owners.SequenceEqual([Tenants[tenant]]), $"Tenant {Tenants[tenant]} sees the keys of the tenants [{string.Join(' ', owners)}].");
    }
}

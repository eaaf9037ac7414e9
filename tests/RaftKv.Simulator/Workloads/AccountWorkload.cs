using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;

namespace RaftKv.Simulator.Workloads;

/// <summary>Every replica opens a replicated <see cref="Account"/>, and callers deposit, query and take snapshots.</summary>
/// <remarks>
/// A query must show every acknowledged deposit once, at the index that it returned. A replica that replays the deposits with another build must
/// not change what the other replicas have acknowledged.
/// </remarks>
internal sealed class AccountWorkload(SimulatedApplication app, string[] settings) : FeatureWorkload
{
    private readonly Dictionary<Replica, ReplicatedObject<Account>> _objects = [];
    private readonly List<(int Id, int Index)> _acknowledged = [];
    private readonly HashSet<Replica> _canaries = [];
    private int _deposits;

    public static void Draw(WorkloadPlan plan)
    {
        // The JSON serializer stores the fee in the command, so it has no second build.
        bool usesJson = plan.Random.Fork("json").Chance(0.35);
        plan.Enable(usesJson ? "json" : "");
        plan.Repeat(4 + plan.Random.Next(10), "deposit");
        plan.Repeat(3, "query");
        plan.Repeat(plan.Random.Next(2), "snapshot");
        plan.Repeat(usesJson ? 0 : plan.Random.Next(2), "canary");
    }

    public override void Start(Replica replica) => Open(replica, fee: 0);

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => words switch
    {
        // If both builds sent commands, either state could win.
        ["deposit"] => _canaries.Contains(replica) ? Task.CompletedTask : DepositAsync(replica),
        ["query"] => QueryAsync(replica),
        ["snapshot"] => _objects[replica].SnapshotAsync(),
        ["canary"] => DeployCanaryAsync(replica, app.Pick(replica, random)),
        _ => throw UnknownAction(words),
    };

    public override Task FinishAsync() => app.RetryAsync(QueryAsync);

    private void Open(Replica replica, int fee)
    {
        _objects.GetValueOrDefault(replica)?.Dispose();
        _objects[replica] = settings is ["json"]
            ? replica.Store.OpenObject<Account, AccountJsonContext>("account")
            : replica.Store.OpenObject("account", new Account.Build(fee));
    }

    private async Task DepositAsync(Replica replica)
    {
        int id = ++_deposits;
        int index = await _objects[replica].ExecuteAsync<int>(new Account.Deposit(id, Fee: 0));
        _acknowledged.Add((id, index));
        app.MarkExercised(ExercisedFeature.Objects);
    }

    private async Task<Account.Entry[]> QueryAsync(Replica replica)
    {
        (int Id, int Index)[] acknowledged = [.. _acknowledged];
        Account.Entry[] entries = await _objects[replica].QueryAsync(static account => account.Entries.ToArray());
        app.Require(entries.DistinctBy(static entry => entry.Id).Count() == entries.Length, "A deposit was applied twice.");
        foreach ((int id, int index) in acknowledged)
            app.Require(entries.ElementAtOrDefault(index).Id == id, $"Member {replica.Node.Id} lacks the acknowledged deposit {id}.");
        return entries;
    }

    // Runs a build that charges a fee on one replica for a while, and then rolls it back.
    private async Task DeployCanaryAsync(Replica unchanged, Replica canary)
    {
        long start = app.Now;
        await DepositAsync(unchanged);
        Account.Entry[] before = await QueryAsync(unchanged);
        if (canary == unchanged || !canary.IsRunning)
            return;
        _canaries.Add(canary);
        Open(canary, fee: 1);
        await app.TryAsync(canary, () => _objects[canary].SnapshotAsync());
        await app.TryAsync(canary, async () =>
        {
            await canary.DelayAsync(2000);
            if (canary.IsAlive)
                Open(canary, fee: 0);
        });
        _canaries.Remove(canary);
        Account.Entry[] after = before;
        await app.TryAsync(canary, async () => after = await QueryAsync(canary));
        app.Require(
            after.Take(before.Length).SequenceEqual(before) || !app.Monitor.IsHealthySince(start),
            $"The new build on member {canary.Node.Id} has changed the deposits that member {unchanged.Node.Id} acknowledged.");
    }
}

using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.Backups;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Simulator.Workloads;

/// <summary>Optimistic transactions read a range whose old values are dropped, while other callers change it.</summary>
/// <remarks>
/// A committed transaction must have seen the range exactly as it was just before its commit, and no read may return a dropped value. The history
/// may be compacted at any time, so each change also writes a record, from which the check rebuilds the range.
/// </remarks>
internal sealed class RangeWorkload(SimulatedApplication app) : FeatureWorkload
{
    private const string SlotPrefix = BackupWorkloadActions.CacheKeyPrefix + "slots/";
    private const string RecordPrefix = "~ranges/";

    private readonly List<string> _acknowledged = [];
    private int _changeCount;

    public static void Draw(WorkloadPlan plan)
    {
        plan.Enable();
        plan.Repeat(1 + plan.Random.Next(3), "burst");
    }

    public override async Task ActAsync(string[] words, Replica replica, SplittableRandom random)
    {
        if (words is not ["burst"])
            throw UnknownAction(words);
        await replica.Store.DropOldValuesAsync(
            KeyRange.ToUtf8(BackupWorkloadActions.CacheKeyPrefix), KeyRange.ToUtf8(BackupWorkloadActions.CacheValuePrefix));
        List<Task> calls = [];
        for (int i = 0; i < 10; i++)
        {
            Replica caller = app.Pick(replica, random);
            calls.Add(app.TryAsync(caller, () => ChangeAsync(caller, random)));
            await app.Workload.PauseAsync(random.Next(5000));
        }
        await Task.WhenAll(calls);
    }

    public override async Task FinishAsync()
    {
        string[] acknowledged = [.. _acknowledged];
        IReadOnlyList<KeyValue> records = await app.ReadAsync(RecordPrefix);
        app.Require(!acknowledged.Except(records.Select(static record => record.KeyText)).Any(), "An acknowledged transaction is lost.");
        SortedDictionary<string, string> slots = new(StringComparer.Ordinal);
        foreach (KeyValue record in records.OrderBy(static record => record.ModRevision))
        {
            (string[] fields, string actual) = (record.ValueText.Split(','), string.Join(' ', slots.Values));
            app.Require(record.Version == 1, $"The transaction {record.KeyText} was committed twice.");
            if (fields is [_, _, var seen])
                app.Require(seen == actual, $"The transaction {record.KeyText} saw [{seen}], but committed after [{actual}].");
            if (fields[0] == "delete")
                slots.Remove(fields[1]);
            else
                slots[fields[1]] = $"{fields[1]}@{record.ModRevision}";
        }
    }

    private async Task ChangeAsync(Replica replica, SplittableRandom random)
    {
        (string record, int slot) = ($"{RecordPrefix}{++_changeCount}", random.Next(3));
        (bool deletes, bool readsKeyFirst) = (random.Chance(0.4), random.Chance(0.5));
        (string key, string change) = ($"{SlotPrefix}{slot}", $"{(deletes ? "delete" : "put")},{slot}");
        if (random.Chance(0.5))
        {
            Operation write = deletes ? Operation.Delete(key) : Operation.Put(key, BackupWorkloadActions.CacheValuePrefix);
            await replica.Store.TransactAsync(Transaction.Always(write, Operation.Put(record, change)));
            return;
        }
        await replica.Store.TransactAsync(async transaction =>
        {
            if (readsKeyFirst)
            {
                await transaction.GetAsync("~other");
                await replica.DelayAsync(10);
            }
            IReadOnlyList<KeyValue> seen = await transaction.RangeAsync(KeyRange.Prefix(SlotPrefix));
            app.Require(seen.All(static pair => !pair.Value.IsEmpty), "A transaction has read a dropped value as empty.");
            transaction.Put(record, $"{change},{string.Join(' ', seen.Select(static pair => $"{pair.KeyText[^1]}@{pair.ModRevision}"))}");
            if (deletes)
                transaction.Delete(key);
            else
                transaction.Put(key, BackupWorkloadActions.CacheValuePrefix);
        });
        _acknowledged.Add(record);
        app.MarkExercised(ExercisedFeature.Ranges);
    }
}

using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.Backups;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Simulator.Workloads;

/// <summary>Consumers follow a feed while transactions change several of its keys at once, and the history is compacted.</summary>
/// <remarks>
/// After each reset, a consumer must get the keys of that revision and then every later change, once and in order. Each transaction also writes a
/// record, from which the check rebuilds the changes. A restored or forced cluster must reset every cursor of this one.
/// </remarks>
internal sealed class FeedWorkload(SimulatedApplication app, string[] settings) : FeatureWorkload
{
    private const string KeyPrefix = BackupWorkloadActions.CacheKeyPrefix + "feed/";
    private const string RecordPrefix = "~feeds/";
    private const int SlotCount = 5;

    private static readonly KeyRange Keys = KeyRange.Prefix(KeyPrefix);

    private readonly bool _dropsValues = settings is ["drops"];
    private readonly List<FeedConsumer> _consumers = [];
    private int _transactionCount;

    public static void Draw(WorkloadPlan plan)
    {
        plan.Enable(plan.Random.Chance(0.25) ? "drops" : "");
        plan.Add(1 + plan.Random.Next(Second), "follow");
        plan.Repeat(1 + plan.Random.Next(2), "follow");
        plan.Repeat(3 + plan.Random.Next(4), "burst");
        plan.Repeat(plan.Random.Next(3), "compact");
    }

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random)
    {
        switch (words)
        {
            case ["follow"]:
                _consumers.Add(new FeedConsumer(app, Keys, _dropsValues, random));
                app.Workload.FailRunOnError(_consumers[^1].RunAsync(replica));
                return Task.CompletedTask;
            case ["burst"]:
                return WriteBurstAsync(replica, random);
            case ["compact"]:
                return app.Workload.Calls.CompactAsync(replica.Node, Math.Max(1, replica.Store.Status.Revision - random.Next(3)));
            default:
                throw UnknownAction(words);
        }
    }

    public override async Task FinishAsync()
    {
        long lastRevision = (await app.ReadAsync(RecordPrefix)).Select(static record => record.ModRevision).Append(1).Max();
        await app.WaitUntilAsync(
            () => _consumers.TrueForAll(consumer => consumer.Progress >= lastRevision), 90, () => $"A feed has not reached revision {lastRevision}");
        StopConsumers();
        List<Change> changes = RebuildChanges(await app.ReadAsync(RecordPrefix));
        _consumers.ForEach(consumer => Check(consumer, changes));
    }

    public override Task SettleAfterDivergenceAsync()
    {
        StopConsumers();
        return Task.CompletedTask;
    }

    public override async Task CheckRestoredAsync(KeyValueStore restored)
    {
        IEnumerable<Change> stored = (await restored.RangeAsync(Keys)).Items.Select(
            static pair => new Change(pair.ModRevision, pair.KeyText, pair.ValueText));
        foreach (FeedConsumer consumer in _consumers)
        {
            List<FeedEvent> events = [];
            await foreach (FeedEvent next in restored.ReadFeedAsync(Keys, consumer.Cursor, consumer.Options))
            {
                if (next.Kind == FeedEventKind.Progress)
                    break;
                events.Add(next);
            }
            if (events is not [{ Kind: FeedEventKind.Reset }, ..]
                || !events.Skip(1).Select(Change.Of).SequenceEqual(consumer.Options.ChangesOnly ? [] : stored))
                throw new SimulationException("A feed does not start over with the keys of a restored cluster.");
        }
    }

    private static List<Change> RebuildChanges(IReadOnlyList<KeyValue> records)
    {
        List<Change> changes = [];
        SortedSet<string> existing = new(StringComparer.Ordinal);
        foreach (KeyValue record in records.OrderBy(static record => record.ModRevision))
        {
            foreach (string[] step in record.ValueText.Split(',').Select(static step => step.Split(' ', 3)))
            {
                if (step is ["put", var key, var value])
                {
                    existing.Add(key);
                    changes.Add(new Change(record.ModRevision, key, value));
                    continue;
                }
                foreach (string deleted in existing.Where(key => key.StartsWith(step[1], StringComparison.Ordinal)).ToArray())
                {
                    existing.Remove(deleted);
                    changes.Add(new Change(record.ModRevision, deleted, null));
                }
            }
        }
        return changes;
    }

    private static IEnumerable<Change> SnapshotAt(long revision, List<Change> changes) => changes.Where(change => change.Revision <= revision)
        .GroupBy(static change => change.Key, static (_, ofKey) => ofKey.Last())
        .Where(static change => change.Value is not null).OrderBy(static change => change.Key, StringComparer.Ordinal);

    private void Check(FeedConsumer consumer, List<Change> changes)
    {
        Queue<Change> due = [];
        foreach (FeedEvent next in consumer.Events)
        {
            if (next.Kind == FeedEventKind.Reset)
            {
                IEnumerable<Change> snapshot = consumer.Options.ChangesOnly ? [] : SnapshotAt(next.Revision, changes);
                due = new([.. snapshot, .. changes.Where(change => change.Revision > next.Revision)]);
            }
            else if (next.Kind == FeedEventKind.Progress)
            {
                app.Require(!due.TryPeek(out Change? missed) || missed.Revision > next.Revision, $"A feed has skipped {missed}.");
            }
            else
            {
                due.TryDequeue(out Change? expected);
                app.Require(Change.Of(next) == expected, $"A feed delivered {Change.Of(next)}, but {expected?.ToString() ?? "nothing"} was due.");
            }
        }
    }

    private void StopConsumers() => _consumers.ForEach(static consumer => consumer.Stop());

    private async Task WriteBurstAsync(Replica replica, SplittableRandom random)
    {
        if (_dropsValues)
        {
            await replica.Store.DropOldValuesAsync(
                KeyRange.ToUtf8(BackupWorkloadActions.CacheKeyPrefix), KeyRange.ToUtf8(BackupWorkloadActions.CacheValuePrefix));
        }
        List<Task> calls = [];
        for (int i = 0; i < 5; i++)
        {
            Replica writer = app.Pick(replica, random);
            calls.Add(app.TryAsync(writer, async () => await writer.Store.TransactAsync(DrawTransaction(random))));
            await app.Workload.PauseAsync(random.Next(50_000));
        }
        await Task.WhenAll(calls);
    }

    private Transaction DrawTransaction(SplittableRandom random)
    {
        int number = ++_transactionCount;
        string value = $"{(_dropsValues ? BackupWorkloadActions.CacheValuePrefix : "#")}{number}";
        int firstSlot = random.Next(SlotCount);
        (Operation Operation, string Text)[] steps = random.Chance(0.2)
            ? [(Operation.Delete(Keys), $"delete {KeyPrefix}")]
            : [.. Enumerable.Range(firstSlot, 1 + random.Next(SlotCount)).Select(slot => DrawStep($"{KeyPrefix}{slot % SlotCount}"))];
        Operation record = Operation.Put($"{RecordPrefix}{number}", string.Join(',', steps.Select(static step => step.Text)));
        return Transaction.Always([.. steps.Select(static step => step.Operation), record]);

        (Operation, string) DrawStep(string key) =>
            random.Chance(0.2) ? (Operation.Delete(key), $"delete {key}") : (Operation.Put(key, value), $"put {key} {value}");
    }

    private sealed record Change(long Revision, string Key, string? Value)
    {
        public static Change Of(FeedEvent next) => new(next.Revision, next.KeyText, next.Current?.ValueText);
    }
}

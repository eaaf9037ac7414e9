using System.Buffers.Text;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.Backups;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Simulator.Workloads;

/// <summary>Consumers follow a feed while transactions change several of its keys at once, and the history is compacted.</summary>
/// <remarks>
/// After each reset, a consumer must get the keys of one revision and then every later change, once and in order. Each transaction also writes a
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
    private bool _isFinishing;

    public static void Draw(WorkloadPlan plan)
    {
        plan.Enable(plan.Random.Chance(0.25) ? "drops" : "");
        plan.Add(1 + plan.Random.Next(Second), "follow");
        plan.Repeat(1 + plan.Random.Next(2), "follow");
        plan.Repeat(3 + plan.Random.Next(4), "burst");
        plan.Repeat(plan.Random.Next(3), "compact");
        plan.Repeat(plan.Random.Next(2), "dawdle");
    }

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random)
    {
        switch (words)
        {
            case ["follow"]:
                _consumers.Add(new FeedConsumer(app, Keys, _dropsValues, random));
                app.Workload.FailRunOnError(_consumers[^1].RunAsync(replica));
                return Task.CompletedTask;
            case ["dawdle"]:
                AddSlowConsumer(replica, random);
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
        _isFinishing = true;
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

    // The layout is in docs/format.md.
    private static FeedPosition PositionOf(FeedEvent next)
    {
        byte[] cursor = Base64Url.DecodeFromChars(next.Cursor);
        return new FeedPosition(BitConverter.ToInt64(cursor, 1), BitConverter.ToInt64(cursor, 9), IsInSnapshot: cursor[0] == 1);
    }

    private void Check(FeedConsumer consumer, List<Change> changes)
    {
        // The consumer's keys until the first progress event after a reset, and from then on the changes that it must get.
        SortedDictionary<string, Change> copy = new(StringComparer.Ordinal);
        Queue<Change>? due = null;
        foreach (FeedEvent next in consumer.Events)
        {
            if (next.Kind == FeedEventKind.Reset)
            {
                copy.Clear();
                due = consumer.Options.ChangesOnly ? ChangesAfter(next.Revision) : null;
            }
            else if (next.Kind == FeedEventKind.Progress)
            {
                app.Require(
                    due is not null || copy.Values.SequenceEqual(SnapshotAt(next.Revision, changes)), $"A feed lacks the keys of {next.Revision}.");
                due ??= ChangesAfter(next.Revision);
                app.Require(!due.TryPeek(out Change? missed) || missed.Revision > next.Revision, $"A feed has skipped {missed}.");
            }
            else if (due is null)
            {
                Change change = Change.Of(next);
                app.Require(changes.Contains(change) && copy.GetValueOrDefault(change.Key) != change, $"A feed has invented or repeated {change}.");
                copy[change.Key] = change;
                if (change.Value is null)
                    copy.Remove(change.Key);
                (long revision, long count, _) = PositionOf(next);
                app.Require(
                    revision == 0 || copy.Values.SequenceEqual(SnapshotAt(revision, changes).Take((int)count)),
                    $"After {change}, a feed's consumer lacks the first {count} keys of revision {revision}.");
            }
            else
            {
                due.TryDequeue(out Change? expected);
                app.Require(Change.Of(next) == expected, $"A feed delivered {Change.Of(next)}, but {expected?.ToString() ?? "nothing"} was due.");
            }
        }

        Queue<Change> ChangesAfter(long revision) => new(changes.Where(change => change.Revision > revision));
    }

    // A consumer that stays connected, and that is so slow at first that its revision leaves the history.
    private void AddSlowConsumer(Replica replica, SplittableRandom random)
    {
        int stallsLeft = 2;
        _consumers.Add(new FeedConsumer(app, Keys, _dropsValues, random)
        {
            AfterExistingKey = async () =>
            {
                if (stallsLeft-- <= 0 || _isFinishing || app.Leader is not { } leader)
                    return;
                await app.TryAsync(leader, () => WriteBurstAsync(leader, random));
                await app.TryAsync(leader, () => app.Workload.Calls.CompactAsync(leader.Node, Math.Max(1, leader.Store.Status.Revision)));
            },
        });
        app.Workload.FailRunOnError(_consumers[^1].RunAsync(replica));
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

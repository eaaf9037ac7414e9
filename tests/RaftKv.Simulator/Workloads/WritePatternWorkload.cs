using System.Globalization;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Simulator.Workloads;

/// <summary>One client fills the store to a drawn multiple of its cache, changes it in a drawn pattern, and compacts the history.</summary>
/// <remarks>In the end, the store must hold exactly what the client wrote, and be within the bound of <see cref="SpaceBoundChecker"/>.</remarks>
internal sealed class WritePatternWorkload(SimulatedApplication app, string[] settings) : FeatureWorkload
{
    /// <summary>The smallest cache that a store with pages of 1 KiB can have.</summary>
    public const int CacheBytes = 320 << 10;

    private const string Prefix = "~pattern/";
    private const string BatchCountKey = "~batches";
    private const int ValueBytes = 120;
    private const int VersionBytes = 16 + ValueBytes + 40;
    private const int ChangesPerBatch = 120;
    private const int ChangesPerKey = 3;

    // A leak exceeds the bound only after many changes for each key, which only a small store has time for.
    private const int ChangesMin = 10_000;
    private const int RevisionsKept = 20;

    private readonly Pattern _pattern = Enum.Parse<Pattern>(settings[0]);
    private readonly int _keyCount = int.Parse(settings[1], CultureInfo.InvariantCulture);
    private readonly SplittableRandom _random = app.Cluster.Random.Fork("patterns");
    private readonly SortedDictionary<long, byte[]> _expected = [];
    private Task? _writeTask;

    private enum Pattern
    {
        FixedWorkingSet,
        MovingWorkingSet,
        Zipf,
        Queue,
        AscendingWithSurvivors,
        ChangingSizes,
    }

    public static void Draw(WorkloadPlan plan)
    {
        double storeToCacheRatio = 0.25 * Math.Pow(16, plan.Random.NextDouble());
        plan.Enable($"{(Pattern)plan.Random.Next(Enum.GetValues<Pattern>().Length)} {(int)(storeToCacheRatio * CacheBytes / VersionBytes)}");
    }

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => throw UnknownAction(words);

    public override void Poll()
    {
        if (_writeTask is null)
            app.Workload.FailRunOnError(_writeTask = WriteAsync());
    }

    public override async Task FinishAsync()
    {
        await _writeTask!;
        IReadOnlyList<KeyValue> stored = await app.ReadAsync(Prefix);
        app.Require(
            stored.Count == _expected.Count && stored.Zip(_expected).All(
                static pair => pair.First.KeyText == KeyOf(pair.Second.Key) && pair.First.Value.Span.SequenceEqual(pair.Second.Value)),
            $"The store has {stored.Count} keys of the pattern, which differ from the {_expected.Count} that were written.");
        await app.RetryAsync(leader => app.Workload.Calls.CompactAsync(leader.Node, Math.Max(1, leader.Store.Status.Revision - 1)));
        await app.Workload.PauseAsync(Second);
        await app.WaitUntilAsync(() => FindSpaceViolation() is null, 20, () => $"{FindSpaceViolation()}");
        app.Cluster.ActiveCheckers.Add(typeof(SpaceBoundChecker));
        app.MarkJudged(this);
    }

    public override Task SettleAfterDivergenceAsync() => _writeTask!;

    private static string KeyOf(long number) => FormattableString.Invariant($"{Prefix}{number:D7}");

    private string? FindSpaceViolation() => app.Workload.TrustedMembers()
        .Select(static node => SpaceBoundChecker.FindViolation(((KeyValueStateMachine)node.Machine!).Store) is { } excess
            ? $"Member {node.Id} has compacted, but {excess}"
            : null)
        .FirstOrDefault(static violation => violation is not null);

    // Each batch is conditional on the number of earlier ones, so that an attempt with an unknown outcome can be repeated.
    private async Task WriteAsync()
    {
        long batchCount = 0;
        foreach ((long Key, int Length)[] changes in DrawChanges().Chunk(ChangesPerBatch))
        {
            Operation[] operations =
                [.. changes.Reverse().DistinctBy(static change => change.Key).Select(Record), Operation.Put(BatchCountKey, "")];
            Transaction batch = Transaction.When(Compare.Version(BatchCountKey).Equal(batchCount++)).Then(operations);
            await app.RetryAsync(async leader => await leader.Store.TransactAsync(batch));
            if (app.Workload.HasAnyMemberEverDiverged)
                return;
            if (batchCount % RevisionsKept == 0)
                await app.RetryAsync(
                    leader => app.Workload.Calls.CompactAsync(leader.Node, Math.Max(1, leader.Store.Status.Revision - RevisionsKept)));
            await app.Workload.PauseAsync(ScenarioRunner.ClusterCheckIntervalMicros / 4);
        }
    }

    private Operation Record((long Key, int Length) change)
    {
        if (change.Length < 0)
        {
            _expected.Remove(change.Key);
            return Operation.Delete(KeyOf(change.Key));
        }
        byte[] value = _expected[change.Key] = new byte[change.Length];
        for (int index = 0; index < value.Length; index++)
            value[index] = (byte)_random.NextUInt64();
        return Operation.Put(KeyRange.ToUtf8(KeyOf(change.Key)), value);
    }

    // The number of keys stays constant after the first ones. A negative length deletes the key.
    private IEnumerable<(long Key, int Length)> DrawChanges()
    {
        long[] survivors = [.. Enumerable.Range(0, _keyCount).Select(static key => (long)key)];
        foreach (long key in survivors)
            yield return (key, ValueBytes);
        int workingSetKeys = _keyCount / (4 + _random.Next(8));
        bool deletes = _pattern is Pattern.Queue or Pattern.AscendingWithSurvivors;
        for (long step = 0; step < Math.Max(ChangesMin, ChangesPerKey * _keyCount) / (deletes ? 2 : 1); step++)
        {
            yield return _pattern switch
            {
                Pattern.FixedWorkingSet => (Scatter(_random.Next(workingSetKeys)), ValueBytes),
                Pattern.MovingWorkingSet => (Scatter((step / 16) + _random.Next(workingSetKeys)), ValueBytes),
                Pattern.Zipf => (Scatter((long)Math.Pow(_keyCount, _random.NextDouble())), ValueBytes),
                Pattern.ChangingSizes => (_random.Next(_keyCount), _random.Next(_random.Chance(0.2) ? 4 * ValueBytes : ValueBytes)),
                _ => (_keyCount + step, ValueBytes),
            };
            if (!deletes)
                continue;
            long index = _pattern == Pattern.Queue ? step % _keyCount : _random.Next(_keyCount);
            yield return (survivors[index], -1);
            survivors[index] = _keyCount + step;
        }
    }

    // Maps consecutive numbers to keys in different leaves. The factor is a prime above any number of keys, so the mapping is a permutation.
    private long Scatter(long number) => number * 104_729 % _keyCount;
}

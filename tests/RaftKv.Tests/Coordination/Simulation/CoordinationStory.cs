using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Network;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Tests.Coordination.Simulation;

/// <summary>Three members run optimistic transactions with range reads, and bursts of callers for one lock, under faults.</summary>
/// <remarks>
/// A committed transaction must have seen the range exactly as it was just before its commit, and no read may return a dropped value. Writes under
/// the lock must be in the order of their fencing tokens. Without faults, every caller must be served, and each process's writers in call order.
/// </remarks>
internal sealed class CoordinationStory : IDisposable
{
    private const long Second = 1_000_000;
    private const int FaultRounds = 2;

    private static readonly MvccOptions Files = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20 };
    private static readonly KeyRange Slots = KeyRange.Prefix("slots/");

    private readonly SimulatedCluster _cluster;
    private readonly SplittableRandom _random;
    private readonly SortedDictionary<string, int> _counts;
    private readonly Dictionary<SimulatedNode, KeyValueStore> _stores = [];
    private readonly List<(KeyValueStore Store, Task Call)> _calls = [];
    private readonly List<GuardedWrite> _writes = [];
    private readonly List<string> _acknowledged = [];
    private bool _hasFaults;

    private CoordinationStory(ulong seed, SortedDictionary<string, int> counts)
    {
        _cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = seed,
            Members = 3,
            Formats = Builds.Formats(Builds.Last, 1, Builds.KeyValueFormatMax),
            OpenMachine = (_, directory) => new KeyValueStateMachine(directory, Files, wakesWatchesInline: true),
        });
        (_counts, _random) = (counts, _cluster.Random.Fork("story"));
    }

    /// <param name="seed">Determines the run.</param>
    /// <param name="counts">Receives how often each notable event happened.</param>
    /// <returns>The violation, or null if there was none.</returns>
    public static string? Run(ulong seed, SortedDictionary<string, int>? counts = null)
    {
        using CoordinationStory story = new(seed, counts ?? []);
        try
        {
            story.Run();
            return null;
        }
        catch (Exception violation) when (violation is SimulationException or RaftKvException)
        {
            return violation.Message;
        }
    }

    public void Dispose()
    {
        foreach ((SimulatedNode node, KeyValueStore store) in _stores)
        {
            node.Crash();
            _ = store.DisposeAsync().AsTask();
        }
    }

    private static void Require(bool holds, string violation)
    {
        if (!holds)
            throw new SimulationException(violation);
    }

    private static string Describe(IEnumerable<KeyValue> pairs) =>
        string.Join(' ', pairs.Select(static pair => $"{pair.KeyText}@{pair.ModRevision}"));

    private void Run()
    {
        _cluster.RunUntil(() => _cluster.Nodes.All(static node => node.Requests?.Status.ActiveFormat == node.Speaks.Max));
        foreach (SimulatedNode node in _cluster.Nodes)
            Open(node);
        Await(PickStore().DropOldValuesAsync(Slots.Start).AsTask());
        StartCalls(burst: Admission.AdmittedMax + 8);
        AwaitCalls();
        foreach (IEnumerable<GuardedWrite> process in _writes.Where(static write => !write.IsShared).GroupBy(static write => write.Store))
            Require(process.SequenceEqual(process.OrderBy(static write => write.Caller)), "A process's callers were not served in call order.");

        _hasFaults = true;
        for (int round = 0; round < FaultRounds; round++)
        {
            StartCalls(burst: _random.Chance(0.2) ? Admission.AdmittedMax + 8 : 4);
            InjectFault(_cluster.Nodes[_random.Next(3)]);
            AwaitCalls();
        }
        CheckTransactions(PickStore());
        CheckLock();
    }

    private void Open(SimulatedNode node) =>
        _stores[node] = KeyValueStore.Over(node.Requests!, (KeyValueStateMachine)node.Machine!, new KeyValueStoreOptions());

    private KeyValueStore PickStore() => _stores[_cluster.Nodes[_random.Next(3)]];

    private void StartCalls(int burst)
    {
        KeyValueStore busy = PickStore();
        double sharedChance = _random.Chance(0.3) ? 0.9 : 0.2;
        for (int i = 0; i < burst; i++)
            Start(busy, store => LockAsync(store, _random.Chance(sharedChance)));
        for (int i = 0; i < 20; i++)
        {
            Start(PickStore(), _random.Next(8) switch
            {
                0 => store => LockAsync(store, _random.Chance(sharedChance)),
                1 => store => store.PutAsync($"lock/record{_calls.Count}", "").AsTask(),
                2 => store => store.PutAsync(PickSlot(), "plain").AsTask(),
                3 or 4 => store => store.DeleteAsync(PickSlot()).AsTask(),
                _ => TransactAsync,
            });
            _cluster.Run(_random.Next(5_000));
        }
    }

    private void Start(KeyValueStore store, Func<KeyValueStore, Task> call) => _calls.Add((store, call(store)));

    private string PickSlot() => $"slots/{_random.Next(4)}";

    private void InjectFault(SimulatedNode victim)
    {
        long micros = _random.Next(4 * Second);
        switch (_random.Next(4))
        {
            case 0:
                victim.Crash();
                _ = _stores[victim].DisposeAsync().AsTask();
                _cluster.Run(micros);
                victim.Start();
                _cluster.RunUntil(() => victim.IsWorking);
                Open(victim);
                break;
            case 1:
                victim.Pause();
                _cluster.Run(micros);
                victim.Resume();
                break;
            case 2:
                _cluster.Network.Isolate(victim.Id, _cluster.Nodes.Where(node => node != victim).Select(static node => node.Id));
                _cluster.Run(micros);
                break;
            default:
                _cluster.Network.Faults = new NetworkFaults { LossChance = 0.15, RepeatChance = 0.1, LateChance = 0.05 };
                _cluster.Leader?.TransferLeadership();
                _cluster.Run(micros);
                break;
        }
        _cluster.Heal();
    }

    // The calls of a crashed process may never end.
    private void AwaitCalls()
    {
        Task all = Task.WhenAll(_calls.Where(call => _stores.ContainsValue(call.Store)).Select(static call => call.Call));
        _cluster.RunUntil(() => all.IsCompleted);
        foreach (Exception failure in _calls.Select(static call => call.Call.Exception?.InnerException).OfType<Exception>())
            Require(_hasFaults && failure is RaftKvException or ObjectDisposedException, $"A call failed: {failure.Message}");
    }

    private async Task TransactAsync(KeyValueStore store)
    {
        string record = $"seen/{_calls.Count}";
        (bool readsKeyFirst, bool deletes, string slot) = (_random.Chance(0.5), _random.Chance(0.3), PickSlot());
        await store.TransactAsync(async transaction =>
        {
            Count("attempts");
            if (readsKeyFirst)
            {
                await transaction.GetAsync("other").ConfigureAwait(false);
                await Task.Delay(TimeSpan.FromMilliseconds(10), store.Time).ConfigureAwait(false);
            }
            IReadOnlyList<KeyValue> seen = await transaction.RangeAsync(Slots).ConfigureAwait(false);
            Require(seen.All(static pair => !pair.Value.IsEmpty), "A transaction has read a dropped value as empty.");
            transaction.Put(record, Describe(seen));
            if (deletes)
                transaction.Delete(slot);
            else
                transaction.Put(slot, record);
        }).ConfigureAwait(false);
        _acknowledged.Add(record);
    }

    private async Task LockAsync(KeyValueStore store, bool isShared)
    {
        int caller = _calls.Count;
        LockOptions options = new() { Shared = isShared, TimeToLive = TimeSpan.FromSeconds(2), WaitTimeout = Timeout.InfiniteTimeSpan };
        LockHandle held = await store.Locks.AcquireAsync("lock", options).ConfigureAwait(false);
        try
        {
            TransactionResult written = await held.TransactAsync(Transaction.Always(Operation.Put("guarded", ""))).ConfigureAwait(false);
            _writes.Add(new GuardedWrite(store, caller, isShared, held.FencingToken, written.Revision));
            Count(isShared ? "shared holders" : "exclusive holders");
        }
        finally
        {
            await held.DisposeAsync().ConfigureAwait(false);
        }
    }

    private void CheckTransactions(KeyValueStore store)
    {
        IReadOnlyList<KeyValue> records = Read(store, KeyRange.Prefix("seen/"), new RangeOptions());
        Require(!_acknowledged.Except(records.Select(static record => record.KeyText)).Any(), "An acknowledged transaction is lost.");
        foreach (KeyValue record in records)
        {
            RangeOptions before = new() { Revision = record.ModRevision - 1, KeysOnly = true, Serializable = true };
            string actual = Describe(Read(store, Slots, before));
            Require(record.Version == 1, $"The transaction {record.KeyText} was committed twice.");
            Require(record.ValueText == actual, $"The transaction {record.KeyText} saw [{record.ValueText}], but committed after [{actual}].");
            Count("commits");
        }
    }

    private void CheckLock()
    {
        (long newest, long newestExclusive) = (0, 0);
        foreach (GuardedWrite write in _writes.OrderBy(static write => write.Revision))
        {
            Require(write.Token > (write.IsShared ? newestExclusive : newest), $"The holder with token {write.Token} wrote after a later holder.");
            newest = Math.Max(newest, write.Token);
            newestExclusive = write.IsShared ? newestExclusive : write.Token;
        }
    }

    private IReadOnlyList<KeyValue> Read(KeyValueStore store, KeyRange range, RangeOptions options)
    {
        Task<RangeResult> read = store.RangeAsync(range, options).AsTask();
        Await(read);
        return read.Result.Items;
    }

    private void Await(Task call)
    {
        _cluster.RunUntil(() => call.IsCompleted);
        call.GetAwaiter().GetResult();
    }

    private void Count(string what) => _counts[what] = _counts.GetValueOrDefault(what) + 1;

    private sealed record GuardedWrite(KeyValueStore Store, int Caller, bool IsShared, long Token, long Revision);
}

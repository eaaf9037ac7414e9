using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Hosting.Queues;
using RaftKv.Raft;
using RaftKv.Testing;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Network;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Transactions;
using static RaftKv.Hosting.Tests.Queues.Simulation.QueueLedger;

namespace RaftKv.Hosting.Tests.Queues.Simulation;

/// <summary>
/// One or three replicas run the production queue worker. Producers enqueue items together with other writes, some with a delay. Handlers take time
/// and throw, and dead letters are requeued. Each round has one fault: a crash, a pause, a partition, a lossy network, a shutdown, or downtime of
/// all replicas. <see cref="QueueLedger"/> has the checks.
/// </summary>
internal sealed partial class QueueStory : ILogger, IDisposable
{
    private const string Name = "work";
    private const int Rounds = 4;
    private const long Second = 1_000_000;

    private static readonly JsonTypeInfo<int> Number = ItemJson.Default.Int32;

    private readonly SimulatedCluster _cluster;
    private readonly SplittableRandom _random;
    private readonly SortedDictionary<string, int> _counts;
    private readonly QueueHandlerOptions _options;
    private readonly QueueLedger _ledger;
    private readonly Replica[] _replicas;
    private readonly int _thread = Environment.CurrentManagedThreadId;

    private QueueStory(ulong seed, SortedDictionary<string, int> counts)
    {
        _cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = seed,
            Members = seed % 4 == 0 ? 1 : 3,
            Formats = Builds.Formats(Builds.Last, 1, Builds.KeyValueFormatMax),
            OpenMachine = (_, directory) => new KeyValueStateMachine(directory, StateLedger.Files, wakesWatchesInline: true),
        });
        (_counts, _random) = (counts, _cluster.Random.Fork("story"));
        _options = new QueueHandlerOptions
        {
            ConcurrencyMax = 1 + _random.Next(2),
            AttemptsMax = 1 + _random.Next(3),
            RetryDelay = TimeSpan.FromMilliseconds(_random.Chance(0.2) ? 0 : 300),
            TimeToLive = TimeSpan.FromSeconds(2),
        };
        _ledger = new QueueLedger(_options);
        _replicas = [.. _cluster.Nodes.Select(static node => new Replica(node))];
    }

    /// <param name="seed">Decides the run.</param>
    /// <param name="counts">Receives how often each notable thing has happened.</param>
    /// <returns>What went wrong; null if nothing did.</returns>
    public static string? Run(ulong seed, SortedDictionary<string, int>? counts = null)
    {
        using QueueStory story = new(seed, counts ?? []);
        try
        {
            story.Run();
            return null;
        }
        catch (Exception broken) when (broken is SimulationException or RaftKvException)
        {
            return broken.Message;
        }
    }

    public void Dispose() => Array.ForEach(_replicas, static replica => replica.End(replica.Node.Crash));

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    // The worker survives every exception, so a violation inside a handler appears only here.
    void ILogger.Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (exception is not (null or IOException or RaftKvException or ObjectDisposedException))
            _cluster.Violation ??= exception;
        if (Environment.CurrentManagedThreadId != _thread)
            _cluster.Violation ??= new SimulationException("The worker has left the simulation's thread.");
        Count(eventId.Name!);
    }

    private void Run()
    {
        _cluster.RunUntil(() => _cluster.Nodes.All(static node => node.Requests?.Status.ActiveFormat == node.Speaks.Max));
        Array.ForEach(_replicas, Start);
        // Items that never become due fill the first page of claims, so that every search has to skip and bisect.
        int parked = _random.Chance(0.5) ? 20 : 0;
        Wait(Task.WhenAll(Enumerable.Range(0, parked).Select(_ => EnqueueAsync(Pick().Store!, TimeSpan.FromDays(1)))));
        for (int round = 0; round < Rounds; round++)
        {
            for (int items = 2 + _random.Next(6); items > 0; items--)
            {
                _ = EnqueueAsync(Pick().Store!, TimeSpan.FromMilliseconds(_random.Chance(0.3) ? 1 + _random.Next(2000) : 0));
                _cluster.Run(_random.Next(Second / 10));
            }
            if (_random.Chance(0.4))
                _ = RequeueAsync(Pick().Store!);
            _cluster.Run(_random.Next(_random.Chance(0.5) ? Second / 50 : Second / 2));
            InjectFault(Pick(), _random.Chance(0.3) ? _random.Next(Second) : 3 * Second + _random.Next(2 * Second));
            _cluster.Heal();
            _cluster.Run(_random.Next(Second));
        }
        Check(parked);
    }

    private Replica Pick() => _replicas[_random.Next(_replicas.Length)];

    private void InjectFault(Replica victim, long micros)
    {
        switch (_random.Next(7))
        {
            case 0:
                Restart([victim], micros);
                break;
            case 1 or 2:
                victim.Node.Pause();
                _cluster.Run(micros);
                victim.Node.Resume();
                break;
            case 3:
                _cluster.Network.Isolate(victim.Node.Id, _cluster.Nodes.Select(static node => node.Id).Where(id => id != victim.Node.Id));
                _cluster.Run(micros);
                break;
            case 4:
                _cluster.Network.Faults = new NetworkFaults { LossChance = 0.15, RepeatChance = 0.1, LateChance = 0.05 };
                _cluster.Leader?.TransferLeadership();
                _cluster.Run(micros);
                break;
            case 5:
                victim.Stopping!.Cancel();
                _cluster.Run(_random.Next(Second / 2));
                victim.Aborting!.Cancel();
                Wait(victim.Running!);
                Start(victim);
                break;
            default:
                Restart(_replicas, micros / 4);
                break;
        }
    }

    private void Restart(Replica[] replicas, long downtimeMicros)
    {
        Array.ForEach(replicas, replica => replica.End(_random.Chance(0.5) ? replica.Node.Crash : replica.Node.Kill));
        _cluster.Run(downtimeMicros);
        Array.ForEach(replicas, Start);
    }

    private void Check(int parked)
    {
        KeyValueStore store = _replicas[0].Store!;
        long deadline = _cluster.NowMicros + 60 * Second;
        for (Task<QueueStatus>? status = null; status is not { IsCompletedSuccessfully: true } || status.Result.Depth > parked;)
        {
            Require(_cluster.NowMicros < deadline, "The queue is not drained a minute after the last fault.");
            _cluster.Run(Second / 2);
            // A call that is still in flight could add an item after the check.
            _cluster.RunUntil(() => _replicas.All(static replica => replica.Calls == 0));
            status = store.Queues.GetStatusAsync(Name).AsTask();
            _cluster.RunUntil(() => status.IsCompleted);
        }
        List<DeadLetter> dead = Wait(store.Queues.ListDeadLettersAsync(Name).ToListAsync().AsTask());
        IReadOnlyList<KeyValue> done = Read(Done);
        _ledger.Check(Read(Sent), done, dead, _cluster.NowMicros);
        Require(Read($"{Name}/items/").Count == parked + dead.Count, "A delayed item is lost.");
        Require(Read($"{Name}/attempts/").Count == 0, "An attempt record has outlived its item.");
        Count("completed", done.Count);
        Count("dead letters", dead.Count);
        Count("virtual milliseconds", (int)(_cluster.NowMicros / 1000));

        IReadOnlyList<KeyValue> Read(string prefix) => Wait(store.RangeAsync(KeyRange.Prefix(prefix)).AsTask()).Items;
    }

    private void Start(Replica replica)
    {
        replica.Node.Start();
        _cluster.RunUntil(() => replica.Node.IsWorking);
        TimeProvider process = replica.Node.Requests!.Time;
        replica.Start(store => new QueueWorker<int>(store, Name, Number, _options, (item, _) => HandleAsync(process, item), this));
    }

    private Task EnqueueAsync(KeyValueStore store, TimeSpan delay) => CallAsync(store, async () =>
    {
        Item item = _ledger.Add(_cluster.NowMicros, delay, failures: _random.Chance(0.5) ? 0 : _random.Next(5));
        if (_random.Chance(0.5))
        {
            Operation enqueue = await store.Queues.PrepareEnqueueAsync(Name, item.Number, Number, delay).ConfigureAwait(false);
            await store.TransactAsync(Transaction.Always(enqueue, Operation.Put($"{Sent}{item.Number}", ""))).ConfigureAwait(false);
        }
        else
        {
            await store.TransactAsync(transaction =>
            {
                transaction.Put($"{Sent}{item.Number}", "");
                return store.Queues.EnqueueAsync(transaction, Name, item.Number, Number, delay).AsTask();
            }).ConfigureAwait(false);
        }
        item.IsAcknowledged = true;
    });

    private Task RequeueAsync(KeyValueStore store) => CallAsync(store, async () =>
    {
        await foreach (DeadLetter letter in store.Queues.ListDeadLettersAsync(Name).ConfigureAwait(false))
        {
            _ledger.Items.Single(item => $"{item.Number}" == letter.ValueText).Requeues++;
            Count("requeued", await store.Queues.RequeueDeadLetterAsync(Name, letter.Id).ConfigureAwait(false) ? 1 : 0);
        }
    });

    private async Task CallAsync(KeyValueStore store, Func<Task> call)
    {
        Replica replica = _replicas.Single(one => one.Store == store);
        replica.Calls++;
        try
        {
            await call().ConfigureAwait(false);
        }
        catch (Exception failed) when (failed is RaftKvException or ObjectDisposedException)
        {
            Count("failed calls");
        }
        catch (Exception unexpected)
        {
            _cluster.Violation ??= unexpected;
        }
        if (replica.Store == store)
            replica.Calls--;
    }

    // It ignores its token, so that handlers also return after they have lost their item.
    private async Task HandleAsync(TimeProvider process, QueueDelivery<int> delivery)
    {
        _ledger.Deliver(delivery, _cluster.NowMicros);
        Item item = _ledger.Items[delivery.Value];
        bool fails = item.Attempts.Count <= item.Failures;
        Count("retried after a crash", delivery is { Attempt: > 1, PreviousReason: null } ? 1 : 0);
        delivery.CommitOnCompletion(Transaction.Always(Operation.Put($"{Done}{item.Number}/{delivery.FencingToken}", "")));
        await Task.Delay(TimeSpan.FromMilliseconds(1 + _random.Next(_random.Chance(0.3) ? 1500 : 50)), process).ConfigureAwait(false);
        if (fails)
            throw new IOException($"It failed at {_cluster.NowMicros}");
    }

    private void Wait(Task task)
    {
        _cluster.RunUntil(() => task.IsCompleted);
        task.GetAwaiter().GetResult();
    }

    private T Wait<T>(Task<T> task)
    {
        Wait((Task)task);
        return task.Result;
    }

    private void Count(string what, int count = 1) => _counts[what] = _counts.GetValueOrDefault(what) + count;

    [JsonSerializable(typeof(int))]
    private sealed partial class ItemJson : JsonSerializerContext;

    private sealed class Replica(SimulatedNode node)
    {
        public SimulatedNode Node => node;

        public KeyValueStore? Store { get; private set; }

        /// <summary>The calls of producers and operators that are in flight in this process.</summary>
        public int Calls { get; set; }

        public CancellationTokenSource? Stopping { get; private set; }

        public CancellationTokenSource? Aborting { get; private set; }

        public Task? Running { get; private set; }

        public void Start(Func<KeyValueStore, QueueWorker<int>> create)
        {
            Store ??= KeyValueStore.Over(node.Requests!, (KeyValueStateMachine)node.Machine!, new KeyValueStoreOptions());
            (Stopping, Aborting) = (new CancellationTokenSource(), new CancellationTokenSource());
            Running = create(Store).RunAsync(Stopping.Token, Aborting.Token);
        }

        /// <summary>Ends the process. Its timers never fire again, which ends its worker.</summary>
        public void End(Action fault)
        {
            fault();
            _ = Store?.DisposeAsync().AsTask();
            (Store, Calls) = (null, 0);
        }
    }
}

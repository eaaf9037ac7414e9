using System.Text;
using RaftKv.Leases;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Tests.Leases.Simulation;

/// <summary>
/// One or three members hold expiring keys and leases through transfers, restarts, crashes and downtime of all members. With three members, one
/// wall clock jumps in both directions. Nothing may expire early or later than its bound (<see cref="ExpiringItem"/>), and the first read after
/// downtime must not return an overdue key. The lease of an overwritten key must be removed.
/// </summary>
internal sealed class ExpiryStory
{
    private const int Rounds = 6;
    private const long Second = 1_000_000;
    private const long Look = Second / 10;

    private readonly SimulatedCluster _cluster;
    private readonly SplittableRandom _random;
    private readonly SortedDictionary<string, int> _counts;
    private readonly Dictionary<NodeId, KeyValueStore> _stores = [];
    private readonly List<ExpiringItem> _items = [];
    private readonly SimulatedNode _wrong;
    private bool _isCalm;
    private int _keys;

    private ExpiryStory(ulong seed, SortedDictionary<string, int> counts)
    {
        _cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = seed,
            Members = seed % 4 == 0 ? 1 : 3,
            Formats = Builds.Formats(Builds.Last, 1, Builds.KeyValueFormatMax),
            OpenMachine = (_, directory) => new KeyValueStateMachine(directory, StateLedger.Files, wakesWatchesInline: true),
        });
        (_counts, _random) = (counts, _cluster.Random.Fork("story"));
        _wrong = Pick();
    }

    private long Now => _cluster.NowMicros;

    private IReadOnlyList<SimulatedNode> Nodes => _cluster.Nodes;

    /// <param name="seed">Decides the run.</param>
    /// <param name="counts">Receives how often each notable thing has happened.</param>
    /// <returns>What went wrong; null if nothing did.</returns>
    public static string? Run(ulong seed, SortedDictionary<string, int>? counts = null)
    {
        try
        {
            new ExpiryStory(seed, counts ?? []).Run();
            return null;
        }
        catch (Exception broken) when (broken is SimulationException or RaftKvException)
        {
            return broken.Message;
        }
    }

    private void Run()
    {
        // The clocks run at the same rate, so that the bounds can be exact. The general simulator varies the rates.
        foreach (SimulatedNode node in Nodes)
            (node.Conditions.TickMicros, node.Conditions.WallClockErrorMicros) = (_cluster.Options.TickMicros, _random.Next(3000L));
        _cluster.RunUntil(() => Nodes.All(static node => node.Requests?.Status.ActiveFormat == node.Speaks.Max));
        foreach (SimulatedNode node in Nodes)
            Start(node);
        SetWrongClock();
        for (int round = 0; round < Rounds; round++)
        {
            for (int left = 3; left > 0; left--)
                Add(isLong: round == 0 && _random.Chance(0.2));
            _isCalm = true;
            Pass(Second + _random.Next(7 * Second));
            _isCalm = false;
            InjectFault();
            Until(() => _cluster.Leader is { IsWorking: true });
            Pass(3 * Second);
        }
        _isCalm = true;
        Until(() => _items.Count == 0, microsMax: 600 * Second);
        if (_random.Chance(0.3))
            Overwrite();
    }

    private void Overwrite()
    {
        Count("overwritten keys");
        for (int days = 1; days <= 2; days++)
            Await(_stores[PickRunning().Id].PutAsync("overwritten", "", new() { TimeToLive = TimeSpan.FromDays(days) }));
        InjectFault();
        Pass(90 * Second);
        KeyValueStore store = _stores[PickRunning().Id];
        long lease = Await(store.GetAsync("overwritten"))?.Lease ?? throw new SimulationException("The overwritten key expired early.");
        if (Await(store.Leases.ListAsync()).FirstOrDefault(id => id != lease) is not 0 and var unused)
            throw new SimulationException($"Lease {unused} has no keys, but still exists at {Now / 1000} ms.");
    }

    private void Add(bool isLong)
    {
        long timeToLive = 1000L * (isLong ? 100_000 + _random.Next(60_000) : 1 + _random.Next(_random.Chance(0.3) ? 3000 : 40_000));
        bool hasLease = timeToLive > 2 * Second && _random.Chance(0.5);
        ExpiringItem item = new($"k{++_keys}", timeToLive, hasLease ? _keys : 0);
        (KeyValueStore store, TimeSpan time, long sentAt) = (_stores[PickRunning().Id], TimeSpan.FromMicroseconds(timeToLive), Now);
        if (hasLease)
            Await(store.Leases.GrantAsync(time, item.Lease));
        item.Revision = Await(store.PutAsync(item.Key, "", hasLease ? new() { Lease = item.Lease } : new() { TimeToLive = time })).Revision;
        item.Promise(sentAt);
        item.Allow(Now);
        (item.RenewalsLeft, item.RenewAt) = (hasLease ? _random.Next(isLong ? 2 : 4) : 0, NextRenewal(item));
        _items.Add(item);
    }

    private long NextRenewal(ExpiringItem item) => Now + _random.Next(item.TimeToLive * (_random.Chance(0.5) ? 3 : 9) / 10);

    private void InjectFault()
    {
        SimulatedNode leader = _cluster.Leader!;
        switch (_random.Next(Nodes.Count == 1 ? 2 : 6))
        {
            case 0:
                TakeAllDown(isOrderly: true);
                break;
            case 1:
                TakeAllDown(isOrderly: false);
                break;
            case 2:
                Count("transfers");
                Excuse(Second / 2);
                leader.TransferLeadership();
                Until(() => _cluster.Leader != leader);
                break;
            case 3:
                Count("rolling restarts");
                foreach (SimulatedNode node in Nodes)
                    Restart(node);
                break;
            case 4:
                Count("crashes of the leader");
                _items.ForEach(static item => item.ExcuseCrash());
                leader.Crash();
                Pass(_random.Next(5 * Second));
                Start(leader);
                break;
            default:
                SetWrongClock();
                break;
        }
    }

    private void Restart(SimulatedNode node)
    {
        Excuse(Second / 2);
        SaveTimes(node);
        node.Stop();
        Until(() => !node.IsWorking);
        node.Exit();
        Pass(_random.Next(Second));
        Start(node);
        Pass(2 * Second);
    }

    private void TakeAllDown(bool isOrderly)
    {
        Count(isOrderly ? "stops of all" : "crashes of all");
        Excuse(Second / 2);
        if (isOrderly)
            SaveTimes(_cluster.Leader!);
        else
            _items.ForEach(static item => item.ExcuseCrash());
        Observe();
        foreach (SimulatedNode node in Nodes)
            node.Crash();
        (long from, long downtime) = (Now, _random.Next(25 * Second));
        _cluster.Run(downtime);
        Excuse(downtime);
        _items.ForEach(item => item.AddDowntime(from, downtime));
        if (Nodes.Count > 1 && _random.Chance(0.5))
            SetWrongClock();

        // Without the late member, the others may include the wrong clock, and then cannot agree on the downtime yet.
        SimulatedNode? late = Nodes.Count > 1 && _random.Chance(0.4) ? Pick() : null;
        foreach (SimulatedNode node in Nodes.Where(node => node != late))
            Start(node);
        if (late is null || late == _wrong)
            ReadFirst(PickRunning());
        if (late is null)
            return;
        Count("late members");
        Pass(4 * Second);
        Until(() => _cluster.Leader is not null);
        Add(isLong: false);
        Start(late);
    }

    private void ReadFirst(SimulatedNode node)
    {
        long sentAt = Now;
        Task<RangeResult> read = _stores[node.Id].RangeAsync(KeyRange.All).AsTask();
        Until(() => read.IsCompleted);
        if (read.Exception?.InnerException is RaftKvException { Error: RaftKvError.NoLeader or RaftKvError.Timeout })
            return;
        Count("first reads");
        HashSet<string> found = [.. read.GetAwaiter().GetResult().Items.Select(static pair => pair.KeyText)];
        foreach (ExpiringItem item in _items.Where(item => item.Lease == 0 && found.Contains(item.Key)))
            item.CheckPresent(sentAt, "readable after the start");
    }

    private void SaveTimes(SimulatedNode node)
    {
        Task saved = ((StoreLeases)_stores[node.Id].Leases).SaveTimesAsync(TimeSpan.FromSeconds(1));
        _cluster.RunUntil(() => saved.IsCompleted);
    }

    private void SetWrongClock()
    {
        Count("wrong clocks");
        if (Nodes.Count > 1 || _keys == 0)
            _wrong.Conditions.WallClockErrorMicros = _random.Next(7200 * Second) - (3600 * Second);
    }

    private void Start(SimulatedNode node)
    {
        node.Start();
        _stores[node.Id] = KeyValueStore.Over(node.Requests!, (KeyValueStateMachine)node.Machine!, new KeyValueStoreOptions());
    }

    private T Await<T>(ValueTask<T> call)
    {
        Task<T> task = call.AsTask();
        _cluster.RunUntil(() => task.IsCompleted);
        return task.GetAwaiter().GetResult();
    }

    private void Pass(long micros)
    {
        long end = Now + micros;
        Until(() => Now >= end, microsMax: micros);
    }

    private void Until(Func<bool> condition, long microsMax = 60 * Second)
    {
        for (long end = Now + microsMax; !condition();)
        {
            if (Now > end)
                throw new SimulationException($"The story made no progress until {Now / 1000} ms.");
            _cluster.Run(Look);
            if (_cluster.Leader is null)
                Excuse(Look);
            Observe();
        }
    }

    private void Observe()
    {
        _items.ForEach(Renew);
        if (_cluster.Leader is not { IsWorking: true, Machine: KeyValueStateMachine machine })
            return;
        using MvccReadTransaction view = machine.Store.BeginRead();
        foreach (ExpiringItem item in _items.Where(item => view.Revision >= item.Revision).ToArray())
        {
            if (view.Get(Encoding.UTF8.GetBytes(item.Key)) is null)
            {
                item.CheckGone(Now);
                _items.Remove(item);
                Count(item.Lease == 0 ? "expired keys" : "expired leases");
            }
            else if (_isCalm)
            {
                item.CheckPresent(Now, "still there");
            }
        }
    }

    private void Renew(ExpiringItem item)
    {
        if (item.Renewal is ({ IsCompleted: true } call, var sentAt))
        {
            if (call.Exception is null)
                item.Promise(sentAt);
            item.Allow(Now);
            (item.Renewal, item.RenewAt) = (null, NextRenewal(item));
        }
        else if (item is { Renewal: null, RenewalsLeft: > 0 } && Now >= item.RenewAt && Pick() is { IsWorking: true } node)
        {
            Count("renewals");
            item.RenewalsLeft--;
            item.Renewal = (_stores[node.Id].Leases.KeepAliveAsync(item.Lease).AsTask(), Now);
        }
    }

    private void Excuse(long micros) => _items.ForEach(item => item.Excuse(micros));

    private SimulatedNode Pick() => Nodes[_random.Next(Nodes.Count)];

    private SimulatedNode PickRunning() => Nodes.Where(static node => node.IsUp).ElementAt(_random.Next(Nodes.Count(static node => node.IsUp)));

    private void Count(string what) => _counts[what] = _counts.GetValueOrDefault(what) + 1;
}

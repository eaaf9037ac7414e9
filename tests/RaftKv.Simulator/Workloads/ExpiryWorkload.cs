using System.Globalization;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Simulator.Workloads;

/// <summary>
/// Writes expiring keys, and keys with leases that it renews. Nothing may expire early or later than its bound (<see cref="ExpiringItem"/>), and a
/// read during an outage must not return an overdue key. The lease of an overwritten key must be removed.
/// </summary>
internal sealed class ExpiryWorkload : FeatureWorkload
{
    private const string Prefix = "~expiry/";
    private const long Day = 86_400 * Second;

    private readonly SimulatedApplication _app;
    private readonly List<ExpiringItem> _items = [];
    private readonly HashSet<Replica> _readers = [];
    private readonly List<long> _unusedLeases = [];
    private long? _allDownAt;
    private int _keyCount;

    public ExpiryWorkload(SimulatedApplication app)
    {
        _app = app;
        app.Monitor.Recovered += incident =>
        {
            foreach (ExpiringItem item in _items.Where(item => !(item.CountsDowntimeOf(incident) && app.Monitor.MeasuresDowntime)))
                item.ExtendBound(incident);
        };
    }

    private bool HasClusterClock => _app.Monitor.Format >= MachineFormat.Sixth;

    public static void Draw(WorkloadPlan plan)
    {
        plan.Enable();
        SplittableRandom random = plan.Random;
        // With few items, there are long periods in which only the cluster's clock is logged.
        for (int remaining = random.Chance(0.3) ? 3 : 10 + random.Next(15); remaining > 0; remaining--)
        {
            long atMicros = random.Chance(0.3) ? plan.DrawTime() : 1 + random.Next(plan.Scenario.RunMicros - 1);
            long millis = 1 + random.Next(Math.Min(random.Chance(0.4) ? 8000 : 40_000, 3000 + ((plan.Scenario.RunMicros - atMicros) / 1000)));
            plan.Add(atMicros, $"{(millis > 2000 && random.Chance(0.5) ? "lease" : "put")} {millis}");
        }
        plan.Add(3 * Second, $"put {Math.Min(40_000, plan.Scenario.RunMicros / 1000)}");
        // These keys are likely to become overdue during an outage.
        foreach (ScenarioStep fault in plan.Faults.Where(_ => random.Chance(0.3)).Take(5))
            plan.Add(fault.AtMicros - (Second / 2), $"put {1000 + random.Next(2000)}");
        // These leases have no logged deadline yet when the leader changes.
        foreach (ScenarioStep fault in plan.Faults.Where(static step => step is { Words: "transfer leader", AtMicros: > 5 * Second }))
            plan.Add(fault.AtMicros - (3 * Second), "lease 8000");
        plan.Repeat(random.Next(4), "revoke");
        if (plan.Scenario.RunMicros > 45 * Second && random.Chance(0.4))
            plan.Add(3 * Second, "overwrite");
    }

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => words switch
    {
        ["put", var millis] => PutAsync(replica, $"{Prefix}{++_keyCount}", 1000 * long.Parse(millis, CultureInfo.InvariantCulture)),
        ["lease", var millis] => LeaseAsync(replica, 1000 * long.Parse(millis, CultureInfo.InvariantCulture), random),
        ["revoke"] => RevokeAsync(replica, random),
        ["overwrite"] => OverwriteAsync(replica),
        _ => throw UnknownAction(words),
    };

    public override void Poll()
    {
        bool areAllDown = !_app.Cluster.Nodes.Any(static node => node.IsUp);
        if (areAllDown && _allDownAt is { } from)
            _items.ForEach(item => item.AddDowntime(from, _app.Now - from));
        _allDownAt = areAllDown ? _app.Now : null;
        if (_items.Count + _unusedLeases.Count > 0)
            _app.Inspect(Observe);
        if (_app.Monitor.Incident is not { } incident || !_items.Exists(item => item.CountsDowntimeOf(incident) && item.LatestExpiry < _app.Now))
            return;
        foreach (Replica replica in _app.Replicas.Where(_readers.Add))
            _app.Workload.FailRunOnError(ReadAsync(replica, incident));
    }

    public override async Task FinishAsync()
    {
        bool hasOverwritten = _unusedLeases.Count > 0;
        await _app.WaitUntilAsync(() => _unusedLeases.Count == 0, 90, () => $"Lease {_unusedLeases[0]} has no keys, but still exists");
        await _app.WaitUntilAsync(() => _items.TrueForAll(static item => item.TimeToLive >= Day), 100, () => $"{_items[^1]} has not expired");
        // The lease that still has the key becomes idle just after the unused one, and must survive the next removal.
        await _app.Workload.PauseAsync(hasOverwritten ? 6 * Second : 0);
    }

    private async Task PutAsync(Replica replica, string key, long timeToLive)
    {
        (long sentAt, bool hasClock) = (_app.Now, HasClusterClock);
        PutResult put = await replica.Store.PutAsync(key, "", new PutOptions { TimeToLive = TimeSpan.FromMicroseconds(timeToLive) });
        Track(new ExpiringItem(key, timeToLive, lease: 0) { Revision = put.Revision, HasBound = hasClock }, sentAt);
    }

    private async Task LeaseAsync(Replica replica, long timeToLive, SplittableRandom random)
    {
        (long sentAt, bool hasClock, string key) = (_app.Now, HasClusterClock, $"{Prefix}{++_keyCount}");
        long lease = (await replica.Store.Leases.GrantAsync(TimeSpan.FromMicroseconds(timeToLive))).Id;
        PutResult put = await replica.Store.PutAsync(key, "", new PutOptions { Lease = lease });
        ExpiringItem item = new(key, timeToLive, lease) { Revision = put.Revision, HasBound = hasClock };
        Track(item, sentAt);
        for (int remaining = random.Next(3); remaining > 0; remaining--)
        {
            await _app.Workload.PauseAsync(random.Next(Math.Min(timeToLive * 9 / 10, 6 * Second)));
            Replica renewer = _app.Pick(replica, random);
            (sentAt, item.HasBound) = (_app.Now, false);
            if (!await _app.TryAsync(renewer, async () => await renewer.Store.Leases.KeepAliveAsync(lease)))
                return;
            item.RecordRenewal(sentAt, _app.Now);
            item.HasBound = hasClock;
        }
    }

    // A restore of a revision in between needs this lease, although it may be gone before the next backup.
    private static async Task RevokeAsync(Replica replica, SplittableRandom random)
    {
        long lease = (await replica.Store.Leases.GrantAsync(TimeSpan.FromDays(30))).Id;
        for (int remaining = 3; remaining > 0; remaining--)
            await replica.Store.PutAsync($"{Prefix}revoked", "", new PutOptions { Lease = lease });
        await replica.DelayAsync(random.Next(random.Chance(0.5) ? 20 : 3000));
        await replica.Store.Leases.RevokeAsync(lease);
    }

    private async Task OverwriteAsync(Replica replica)
    {
        (string key, bool hasClock) = ($"{Prefix}{++_keyCount}", HasClusterClock);
        await replica.Store.PutAsync(key, "", new PutOptions { TimeToLive = TimeSpan.FromMicroseconds(Day) });
        KeyValue? first = await replica.Store.GetAsync(key);
        await PutAsync(replica, key, 2 * Day);
        if (first is not null && hasClock)
            _unusedLeases.Add(first.Lease);
    }

    private void Track(ExpiringItem item, long sentAt)
    {
        item.RecordRenewal(sentAt, _app.Now);
        _items.Add(item);
    }

    private void Observe(MvccReadTransaction view)
    {
        FaultMonitor monitor = _app.Monitor;
        _unusedLeases.RemoveAll(lease => view.GetBlob(BlobNames.ForLease(lease)) is null);
        foreach (ExpiringItem item in _items.Where(item => view.Revision >= item.Revision).ToArray())
        {
            if (view.Get(KeyRange.ToUtf8(item.Key)) is null)
            {
                _items.Remove(item);
                _app.MarkExercised(ExercisedFeature.Expiry);
                if (_app.Now < item.EarliestExpiry && monitor.ClockRatesAgree && (item.Lease != 0 || monitor.MeasuresDowntime))
                    _app.Fail($"{item} expired {(item.EarliestExpiry - _app.Now) / 1000} ms early.");
            }
            else if (_app.Now > item.LatestExpiry && monitor is { Incident: null, ClockRatesAgree: true })
            {
                _app.Fail($"{item} is still there {(_app.Now - item.LatestExpiry) / 1000} ms after its bound.");
            }
        }
    }

    // With a wrong clock among the first members that return, the downtime counts only when the others have returned too.
    private async Task ReadAsync(Replica replica, Incident incident)
    {
        ExpiringItem[] overdue = [.. _items.Where(item => item.LatestExpiry < _app.Now)];
        await _app.TryAsync(replica, async () =>
        {
            RangeResult found = await replica.Store.RangeAsync(KeyRange.Prefix(Prefix));
            // The monitor must first see the election that has let the read succeed.
            await _app.Workload.PauseAsync(Second / 5);
            if (_app.Monitor is not { JumpedClocks: 0, ClockRatesAgree: true })
                return;
            foreach (ExpiringItem item in overdue.Where(item => item.CountsDowntimeOf(incident) && found.Items.Any(pair => pair.KeyText == item.Key)))
                _app.Fail($"{item} is overdue, but member {replica.Node.Id} read it.");
        });
        _readers.Remove(replica);
    }
}

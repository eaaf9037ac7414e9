using System.Text;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Objects;

/// <summary>
/// Wakes the open replicas of one store. A busy replica follows the store itself. An idle one is parked: the hub then reads the store's changes once
/// for all of them, and wakes only those whose keys changed.
/// </summary>
internal sealed class ObjectHub
{
    private static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(1);
    private static readonly KeyRange AllObjects = KeyRange.Prefix(ObjectKeys.Root);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, List<Parking>> _parked = [];
    private volatile IObjectRunner[] _all = [];
    private volatile IObjectRunner[] _active = [];
    private ITimer? _timer;
    private long _ticks;

    // No parked replica has a change up to this revision that it was not woken for.
    private long _scanned;
    private long _scannedRestarts;
    private bool _isScanning;

    public ObjectHub(ObjectHost host)
    {
        Host = host;
        Probe = new MemberProbe(host.Node, Answer);
    }

    public ObjectHost Host { get; }

    public MemberProbe Probe { get; }

    public IReadOnlyList<IObjectRunner> Runners => _all;

    /// <summary>How many replicas follow the store themselves.</summary>
    public int ActiveCount => _active.Length;

    public void Add(IObjectRunner runner)
    {
        lock (_lock)
        {
            (_all, _active) = ([.. _all, runner], [.. _active, runner]);
            if (_timer is not null)
                return;
            _timer = Host.Node.Time.CreateTimer(static self => ((ObjectHub)self!).Tick(), this, TickInterval, TickInterval);
            Host.Signal.Moved += Move;
        }
    }

    public void Remove(IObjectRunner runner)
    {
        lock (_lock)
        {
            Unpark(runner);
            (_all, _active) = (Array.FindAll(_all, other => other != runner), Array.FindAll(_active, other => other != runner));
            if (_all.Length > 0)
                return;
            Host.Signal.Moved -= Move;
            _timer?.Dispose();
            _timer = null;
        }
    }

    /// <summary>Stops waking a replica for changes of other keys.</summary>
    /// <param name="runner">The replica.</param>
    /// <param name="applied">The revision that it has reached.</param>
    /// <param name="restarts">The store's count of restarts when it read that revision.</param>
    public void Park(IObjectRunner runner, long applied, long restarts)
    {
        lock (_lock)
        {
            if (!_active.Contains(runner))
                return;
            _scanned = _parked.Count == 0 ? applied : Math.Min(_scanned, applied);
            _scannedRestarts = _parked.Count == 0 ? restarts : Math.Min(_scannedRestarts, restarts);
            _active = Array.FindAll(_active, other => other != runner);
            (_parked.GetValueOrDefault(runner.Name) ?? (_parked[runner.Name] = [])).Add(new Parking(runner, applied));
        }
        BeginScan();
    }

    /// <summary>Wakes a replica for every change again.</summary>
    /// <returns>A revision up to which its keys have not changed since it was parked; 0 if it was not parked.</returns>
    public long Unpark(IObjectRunner runner)
    {
        lock (_lock)
        {
            if (_parked.GetValueOrDefault(runner.Name) is not { } same || same.Find(one => one.Runner == runner) is not { } parking)
                return 0;
            if (same.Remove(parking) && same.Count == 0)
                _parked.Remove(runner.Name);
            _active = [.. _active, runner];
            return parking.QuietUntil ?? _scanned;
        }
    }

    private MemberProbe.Answer Answer(string name) => new(_all.Where(one => one.Name == name).Min(static one => one.LatestVersion));

    private void Tick()
    {
        long tick = Interlocked.Increment(ref _ticks);
        foreach (IObjectRunner runner in _all)
            runner.Tick(tick);
    }

    private void Move()
    {
        foreach (IObjectRunner runner in Host.Signal.ClosedBy is null ? _active : _all)
            runner.Wake();
        if (_active.Length < _all.Length)
            BeginScan();
    }

    private void BeginScan()
    {
        lock (_lock)
        {
            bool isBehind = _scanned < Host.Signal.Revision || _scannedRestarts != Host.Signal.Restarts;
            if (_isScanning || !isBehind || _parked.Count == 0 || Host.Signal.ClosedBy is not null)
                return;
            _isScanning = true;
        }
        Host.Node.ContinueRead(Scan);
    }

    private void Scan()
    {
        long from;
        lock (_lock)
            from = _scanned;
        (long restarts, long revision) = (Host.Signal.Restarts, Host.Signal.Revision);
        ChangeBatch? read = TryRead(from);
        List<Parking> woken = [];
        lock (_lock)
        {
            _isScanning = false;
            if (read is null || _scannedRestarts != restarts)
            {
                // Each replica finds out for itself what it has missed.
                woken.AddRange(_parked.Values.SelectMany(static same => same).Where(static one => one.QuietUntil is null));
                woken.ForEach(static one => one.QuietUntil = 0);
                (_scanned, _scannedRestarts) = (revision, restarts);
            }
            else if (_scanned == from)
            {
                foreach (StoreChange change in read.Changes)
                    woken.AddRange(Affected(change));
                _scanned = read.NextRevision - 1;
            }
        }
        woken.ForEach(static one => one.Runner.Wake());
        BeginScan();
    }

    private IEnumerable<Parking> Affected(StoreChange change)
    {
        string name = Encoding.UTF8.GetString(change.Current.Key.Span[ObjectKeys.Root.Length..]).Split('/')[0];
        foreach (Parking parking in _parked.GetValueOrDefault(name) ?? [])
        {
            if (parking.QuietUntil is not null || change.Revision <= parking.Applied)
                continue;
            parking.QuietUntil = change.Revision - 1;
            yield return parking;
        }
    }

    // Null if the history does not tell what changed.
    private ChangeBatch? TryRead(long after)
    {
        try
        {
            return Host.Reader.Read(view => view.Revision <= after || after + 1 < view.CompactedRevision
                ? null
                : view.ReadChanges(new ChangeQuery { FromRevision = after + 1, Key = AllObjects.Start, RangeEnd = AllObjects.End!.Value }))
                is { Status: RevisionStatus.Ok } read ? read : null;
        }
        catch (RaftKvException)
        {
            // The replicas meet the same failure, and report it.
            return null;
        }
    }

    private sealed class Parking(IObjectRunner runner, long applied)
    {
        public IObjectRunner Runner => runner;

        public long Applied => applied;

        /// <summary>Set once the replica has to be woken.</summary>
        public long? QuietUntil { get; set; }
    }
}

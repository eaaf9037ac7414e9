using System.Text;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Objects;

/// <summary>
/// Wakes the open object replicas of one store. An active replica is woken for every change to the store. An idle replica is parked: the hub scans
/// the changes once for all parked replicas, and wakes only those whose keys changed.
/// </summary>
internal sealed class ObjectHub
{
    // Further disposed objects get no snapshot when the store closes.
    private const int DisposedMax = 1024;

    private static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(1);
    private static readonly KeyRange AllObjects = KeyRange.Prefix(ObjectKeys.Root);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, List<ParkedRunner>> _parked = [];
    private readonly Dictionary<string, Func<CancellationToken, Task>> _disposed = [];
    private volatile IObjectRunner[] _all = [];
    private volatile IObjectRunner[] _active = [];
    private ITimer? _timer;
    private long _ticks;

    // Every parked replica has been woken for all its changes up to this revision.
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

    /// <summary>The number of replicas that are not parked.</summary>
    public int ActiveCount => _active.Length;

    public void Add(IObjectRunner runner)
    {
        lock (_lock)
        {
            (_all, _active) = ([.. _all, runner], [.. _active, runner]);
            _disposed.Remove(runner.Name);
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

    /// <summary>Notes an object that was disposed with commands after its snapshot. Disposal is synchronous, so it cannot store one.</summary>
    /// <param name="name">The object's name.</param>
    /// <param name="snapshot">Opens the object again and stores a snapshot, if that is still needed when the store closes.</param>
    public void NoteDisposed(string name, Func<CancellationToken, Task> snapshot)
    {
        lock (_lock)
        {
            if (_disposed.Count < DisposedMax && !_all.Any(runner => runner.Name == name))
                _disposed[name] = snapshot;
        }
    }

    /// <summary>Has a snapshot stored for each object with new commands, before the store closes.</summary>
    public async Task SnapshotBeforeStopAsync(TimeSpan timeout)
    {
        List<Func<CancellationToken, Task>> snapshots;
        lock (_lock)
        {
            snapshots = [.. _disposed.Values];
            _disposed.Clear();
            foreach (IObjectRunner runner in _all)
                snapshots.Add(runner.SnapshotBeforeStopAsync);
        }
        if (snapshots.Count == 0 || timeout <= TimeSpan.Zero || Host.Node.Status.StopReason is not null)
            return;
        using CancellationTokenSource late = new(timeout, Host.Node.Time);
        await Task.WhenAll(snapshots.Select(snapshot => snapshot(late.Token))).InPlace();
    }

    /// <summary>Parks a replica, so that it is woken only for changes to its own keys.</summary>
    /// <param name="runner">The replica.</param>
    /// <param name="applied">The revision that the replica has reached.</param>
    /// <param name="restarts">The store's restart count when the replica read that revision.</param>
    public void Park(IObjectRunner runner, long applied, long restarts)
    {
        lock (_lock)
        {
            if (!_active.Contains(runner))
                return;
            _scanned = _parked.Count == 0 ? applied : Math.Min(_scanned, applied);
            _scannedRestarts = _parked.Count == 0 ? restarts : Math.Min(_scannedRestarts, restarts);
            _active = Array.FindAll(_active, other => other != runner);
            (_parked.GetValueOrDefault(runner.Name) ?? (_parked[runner.Name] = [])).Add(new ParkedRunner(runner, applied));
        }
        BeginScan();
    }

    /// <summary>Makes a replica active again, so that it is woken for every change.</summary>
    /// <returns>A revision up to which the replica's keys have not changed since it was parked, or 0 if it was not parked.</returns>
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

    /// <summary>Wakes every replica, including the parked ones.</summary>
    public void WakeAll()
    {
        foreach (IObjectRunner runner in _all)
            runner.Wake();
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
        List<ParkedRunner> woken = [];
        lock (_lock)
        {
            _isScanning = false;
            if (read is null || _scannedRestarts != restarts)
            {
                // The changes are unknown, so wake all parked replicas and let each catch up on its own.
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

    private IEnumerable<ParkedRunner> Affected(StoreChange change)
    {
        string name = Encoding.UTF8.GetString(change.Current.Key.Span[ObjectKeys.Root.Length..]).Split('/')[0];
        foreach (ParkedRunner parking in _parked.GetValueOrDefault(name) ?? [])
        {
            if (parking.QuietUntil is not null || change.Revision <= parking.Applied)
                continue;
            parking.QuietUntil = change.Revision - 1;
            yield return parking;
        }
    }

    // Returns null if the changes cannot be read from the history, for example after a compaction.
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
            // The woken replicas hit the same failure, and report it.
            return null;
        }
    }

    private sealed class ParkedRunner(IObjectRunner runner, long applied)
    {
        public IObjectRunner Runner => runner;

        public long Applied => applied;

        /// <summary>The last revision without a change for this replica. Null until the replica must be woken.</summary>
        public long? QuietUntil { get; set; }
    }
}

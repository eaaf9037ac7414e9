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
    private readonly Dictionary<string, Func<CancellationToken, Task>> _disposedObjects = [];
    private volatile IObjectRunner[] _runners = [];
    private volatile IObjectRunner[] _active = [];
    private ITimer? _timer;
    private long _ticks;

    // Every parked replica has been woken for all its changes up to this revision.
    private long _scannedRevision;
    private long _scannedRestarts;
    private bool _isScanning;

    public ObjectHub(ObjectHost host)
    {
        Host = host;
        Probe = new MemberProbe(host.Node, RespondToProbe);
    }

    public ObjectHost Host { get; }

    public MemberProbe Probe { get; }

    public IReadOnlyList<IObjectRunner> Runners => _runners;

    /// <summary>The number of replicas that are not parked.</summary>
    public int ActiveCount => _active.Length;

    public void Add(IObjectRunner runner)
    {
        lock (_lock)
        {
            (_runners, _active) = ([.. _runners, runner], [.. _active, runner]);
            _disposedObjects.Remove(runner.Name);
            if (_timer is not null)
                return;
            _timer = Host.Node.Time.CreateTimer(static self => ((ObjectHub)self!).Tick(), this, TickInterval, TickInterval);
            Host.Signal.Changed += OnStoreChanged;
        }
    }

    public void Remove(IObjectRunner runner)
    {
        lock (_lock)
        {
            Unpark(runner);
            (_runners, _active) = (Array.FindAll(_runners, other => other != runner), Array.FindAll(_active, other => other != runner));
            if (_runners.Length > 0)
                return;
            Host.Signal.Changed -= OnStoreChanged;
            _timer?.Dispose();
            _timer = null;
        }
    }

    /// <summary>Notes an object that was disposed with commands after its snapshot. Disposal is synchronous, so it cannot store one.</summary>
    /// <param name="name">The object's name.</param>
    /// <param name="snapshot">Opens the object again and stores a snapshot, if that is still needed when the store closes.</param>
    public void OnDisposed(string name, Func<CancellationToken, Task> snapshot)
    {
        lock (_lock)
        {
            if (_disposedObjects.Count < DisposedMax && !_runners.Any(runner => runner.Name == name))
                _disposedObjects[name] = snapshot;
        }
    }

    /// <summary>Has a snapshot stored for each object with new commands, before the store closes.</summary>
    public async Task SnapshotBeforeStopAsync(TimeSpan timeout)
    {
        List<Func<CancellationToken, Task>> snapshots;
        lock (_lock)
        {
            snapshots = [.. _disposedObjects.Values];
            _disposedObjects.Clear();
            foreach (IObjectRunner runner in _runners)
                snapshots.Add(runner.SnapshotBeforeStopAsync);
        }
        if (snapshots.Count == 0 || timeout <= TimeSpan.Zero || Host.Node.Status.StopReason is not null)
            return;
        using CancellationTokenSource timeoutSource = new(timeout, Host.Node.Time);
        await Task.WhenAll(snapshots.Select(snapshot => snapshot(timeoutSource.Token))).InPlace();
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
            _scannedRevision = _parked.Count == 0 ? applied : Math.Min(_scannedRevision, applied);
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
            if (_parked.GetValueOrDefault(runner.Name) is not { } sameName || sameName.Find(entry => entry.Runner == runner) is not { } parked)
                return 0;
            if (sameName.Remove(parked) && sameName.Count == 0)
                _parked.Remove(runner.Name);
            _active = [.. _active, runner];
            return parked.UnchangedUntil ?? _scannedRevision;
        }
    }

    /// <summary>Wakes every replica, including the parked ones.</summary>
    public void WakeAll()
    {
        foreach (IObjectRunner runner in _runners)
            runner.Wake();
    }

    private MemberProbe.Response RespondToProbe(string name) =>
        new(_runners.Where(entry => entry.Name == name).Min(static entry => entry.LatestVersion));

    private void Tick()
    {
        long tick = Interlocked.Increment(ref _ticks);
        foreach (IObjectRunner runner in _runners)
            runner.Tick(tick);
    }

    private void OnStoreChanged()
    {
        foreach (IObjectRunner runner in Host.Signal.CloseReason is null ? _active : _runners)
            runner.Wake();
        if (_active.Length < _runners.Length)
            BeginScan();
    }

    private void BeginScan()
    {
        lock (_lock)
        {
            bool isBehind = _scannedRevision < Host.Signal.Revision || _scannedRestarts != Host.Signal.Restarts;
            if (_isScanning || !isBehind || _parked.Count == 0 || Host.Signal.CloseReason is not null)
                return;
            _isScanning = true;
        }
        Host.Node.ContinueRead(Scan);
    }

    private void Scan()
    {
        long from;
        lock (_lock)
            from = _scannedRevision;
        (long restarts, long revision) = (Host.Signal.Restarts, Host.Signal.Revision);
        ChangeBatch? changes = TryRead(from);
        List<ParkedRunner> woken = [];
        lock (_lock)
        {
            _isScanning = false;
            if (changes is null || _scannedRestarts != restarts)
            {
                // The changes are unknown, so wake all parked replicas and let each catch up on its own.
                woken.AddRange(_parked.Values.SelectMany(static sameName => sameName).Where(static entry => entry.UnchangedUntil is null));
                woken.ForEach(static entry => entry.UnchangedUntil = 0);
                (_scannedRevision, _scannedRestarts) = (revision, restarts);
            }
            else if (_scannedRevision == from)
            {
                foreach (StoreChange change in changes.Changes)
                    woken.AddRange(MarkAffected(change));
                _scannedRevision = changes.NextRevision - 1;
            }
        }
        woken.ForEach(static entry => entry.Runner.Wake());
        BeginScan();
    }

    private IEnumerable<ParkedRunner> MarkAffected(StoreChange change)
    {
        string name = Encoding.UTF8.GetString(change.Current.Key.Span[ObjectKeys.Root.Length..]).Split('/')[0];
        foreach (ParkedRunner parked in _parked.GetValueOrDefault(name) ?? [])
        {
            if (parked.UnchangedUntil is not null || change.Revision <= parked.Applied)
                continue;
            parked.UnchangedUntil = change.Revision - 1;
            yield return parked;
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
                is { Status: RevisionStatus.Ok } changes ? changes : null;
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
        public long? UnchangedUntil { get; set; }
    }
}

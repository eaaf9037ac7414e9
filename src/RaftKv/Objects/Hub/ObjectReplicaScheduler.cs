using System.Text;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Objects;

/// <summary>
/// Wakes the open object replicas of one store. An active replica is woken for every change to the store. An idle replica is parked: the hub scans
/// the changes once for all parked replicas, and wakes only those whose keys changed.
/// </summary>
internal sealed class ObjectReplicaScheduler
{
    // Further disposed objects get no snapshot when the store closes.
    private const int DisposedObjectsMax = 1024;

    private static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(1);
    private static readonly KeyRange AllObjectKeys = KeyRange.Prefix(ObjectKeyLayout.RootPrefix);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, List<ParkedRunner>> _parkedRunnersByName = [];
    private readonly Dictionary<string, Func<CancellationToken, Task>> _snapshotActionsByDisposedName = [];
    private volatile IObjectReplicaRunner[] _runners = [];
    private volatile IObjectReplicaRunner[] _activeRunners = [];
    private ITimer? _tickTimer;
    private long _tickCount;

    // Every parked replica has been woken for all its changes up to this revision.
    private long _scannedRevision;
    private long _scannedStoreGeneration;
    private bool _isScanning;

    public ObjectReplicaScheduler(ObjectHostServices host)
    {
        HostServices = host;
        VersionProber = new ObjectVersionProber(host.Node, RespondToVersionProbe);
    }

    public ObjectHostServices HostServices { get; }

    public ObjectVersionProber VersionProber { get; }

    public IReadOnlyList<IObjectReplicaRunner> Runners => _runners;

    /// <summary>The number of replicas that are not parked.</summary>
    public int ActiveRunnerCount => _activeRunners.Length;

    public void Add(IObjectReplicaRunner runner)
    {
        lock (_lock)
        {
            (_runners, _activeRunners) = ([.. _runners, runner], [.. _activeRunners, runner]);
            _snapshotActionsByDisposedName.Remove(runner.Name);
            if (_tickTimer is not null)
                return;
            _tickTimer = HostServices.Node.Time.CreateTimer(static self => ((ObjectReplicaScheduler)self!).Tick(), this, TickInterval, TickInterval);
            HostServices.RevisionSignal.Changed += OnStoreChanged;
        }
    }

    public void Remove(IObjectReplicaRunner runner)
    {
        lock (_lock)
        {
            Unpark(runner);
            (_runners, _activeRunners) = (Array.FindAll(_runners, other => other != runner), Array.FindAll(_activeRunners, other => other != runner));
            if (_runners.Length > 0)
                return;
            HostServices.RevisionSignal.Changed -= OnStoreChanged;
            _tickTimer?.Dispose();
            _tickTimer = null;
        }
    }

    /// <summary>Notes an object that was disposed with commands after its snapshot. Disposal is synchronous, so it cannot store one.</summary>
    /// <param name="objectName">The object's name.</param>
    /// <param name="takeSnapshot">Opens the object again and stores a snapshot, if that is still needed when the store closes.</param>
    public void OnObjectDisposed(string objectName, Func<CancellationToken, Task> takeSnapshot)
    {
        lock (_lock)
        {
            if (_snapshotActionsByDisposedName.Count < DisposedObjectsMax && !_runners.Any(runner => runner.Name == objectName))
                _snapshotActionsByDisposedName[objectName] = takeSnapshot;
        }
    }

    /// <summary>Has a snapshot stored for each object with new commands, before the store closes.</summary>
    public async Task SnapshotBeforeStopAsync(TimeSpan timeout)
    {
        List<Func<CancellationToken, Task>> snapshotActions;
        lock (_lock)
        {
            snapshotActions = [.. _snapshotActionsByDisposedName.Values];
            _snapshotActionsByDisposedName.Clear();
            foreach (IObjectReplicaRunner runner in _runners)
                snapshotActions.Add(runner.SnapshotBeforeStopAsync);
        }
        if (snapshotActions.Count == 0 || timeout <= TimeSpan.Zero || HostServices.Node.Status.StopReason is not null)
            return;
        using CancellationTokenSource timeoutSource = new(timeout, HostServices.Node.Time);
        await Task.WhenAll(snapshotActions.Select(takeSnapshot => takeSnapshot(timeoutSource.Token))).InPlace();
    }

    /// <summary>Waits for a limited time until the commands of all replicas have ended. The stop then fails the rest.</summary>
    public async Task DrainAsync(TimeSpan timeout)
    {
        if (_runners.Length == 0 || timeout <= TimeSpan.Zero || HostServices.Node.Status.StopReason is not null)
            return;
        using CancellationTokenSource timeoutSource = new(timeout, HostServices.Node.Time);
        await Task.WhenAll(_runners.Select(runner => runner.DrainAsync(timeoutSource.Token))).WhenEnded().InPlace();
    }

    /// <summary>Parks a replica, so that it is woken only for changes to its own keys.</summary>
    /// <param name="runner">The replica.</param>
    /// <param name="appliedRevision">The revision that the replica has reached.</param>
    /// <param name="storeGeneration">The store's restart count when the replica read that revision.</param>
    public void ParkUntilOwnKeysChange(IObjectReplicaRunner runner, long appliedRevision, long storeGeneration)
    {
        lock (_lock)
        {
            if (!_activeRunners.Contains(runner))
                return;
            _scannedRevision = _parkedRunnersByName.Count == 0 ? appliedRevision : Math.Min(_scannedRevision, appliedRevision);
            _scannedStoreGeneration = _parkedRunnersByName.Count == 0 ? storeGeneration : Math.Min(_scannedStoreGeneration, storeGeneration);
            _activeRunners = Array.FindAll(_activeRunners, other => other != runner);
            (_parkedRunnersByName.GetValueOrDefault(runner.Name) ?? (_parkedRunnersByName[runner.Name] = [])).Add(
                new ParkedRunner(runner, appliedRevision));
        }
        BeginChangeScan();
    }

    /// <summary>Makes a replica active again, so that it is woken for every change.</summary>
    /// <returns>A revision up to which the replica's keys have not changed since it was parked, or 0 if it was not parked.</returns>
    public long Unpark(IObjectReplicaRunner runner)
    {
        lock (_lock)
        {
            if (_parkedRunnersByName.GetValueOrDefault(runner.Name) is not { } parkedRunners
                || parkedRunners.Find(parked => parked.Runner == runner) is not { } parkedRunner)
                return 0;
            if (parkedRunners.Remove(parkedRunner) && parkedRunners.Count == 0)
                _parkedRunnersByName.Remove(runner.Name);
            _activeRunners = [.. _activeRunners, runner];
            return parkedRunner.LastUnchangedRevision ?? _scannedRevision;
        }
    }

    /// <summary>Wakes every replica, including the parked ones.</summary>
    public void WakeAll()
    {
        foreach (IObjectReplicaRunner runner in _runners)
            runner.Wake();
    }

    private ObjectVersionProber.ProbeResponse RespondToVersionProbe(string objectName) =>
        new(_runners.Where(runner => runner.Name == objectName).Min(static runner => runner.SupportedStateVersionMax));

    private void Tick()
    {
        long tick = Interlocked.Increment(ref _tickCount);
        foreach (IObjectReplicaRunner runner in _runners)
            runner.Tick(tick);
    }

    private void OnStoreChanged()
    {
        foreach (IObjectReplicaRunner runner in HostServices.RevisionSignal.CloseReason is null ? _activeRunners : _runners)
            runner.Wake();
        if (_activeRunners.Length < _runners.Length)
            BeginChangeScan();
    }

    private void BeginChangeScan()
    {
        lock (_lock)
        {
            bool isBehind = _scannedRevision < HostServices.RevisionSignal.Revision
                || _scannedStoreGeneration != HostServices.RevisionSignal.StoreGeneration;
            if (_isScanning || !isBehind || _parkedRunnersByName.Count == 0 || HostServices.RevisionSignal.CloseReason is not null)
                return;
            _isScanning = true;
        }
        HostServices.Node.ContinueRead(ScanStoreChanges);
    }

    private void ScanStoreChanges()
    {
        long scannedRevision;
        lock (_lock)
            scannedRevision = _scannedRevision;
        (long storeGeneration, long revision) = (HostServices.RevisionSignal.StoreGeneration, HostServices.RevisionSignal.Revision);
        ChangeBatch? changes = TryReadChanges(scannedRevision);
        List<ParkedRunner> runnersToWake = [];
        lock (_lock)
        {
            _isScanning = false;
            if (changes is null || _scannedStoreGeneration != storeGeneration)
            {
                // The changes are unknown, so wake all parked replicas and let each catch up on its own.
                runnersToWake.AddRange(
                    _parkedRunnersByName.Values.SelectMany(static parkedRunners => parkedRunners).Where(
                        static parked => parked.LastUnchangedRevision is null));
                runnersToWake.ForEach(static parked => parked.LastUnchangedRevision = 0);
                (_scannedRevision, _scannedStoreGeneration) = (revision, storeGeneration);
            }
            else if (_scannedRevision == scannedRevision)
            {
                foreach (StoreChange change in changes.Changes)
                    runnersToWake.AddRange(MarkAffectedRunners(change));
                _scannedRevision = changes.NextRevision - 1;
            }
        }
        runnersToWake.ForEach(static parked => parked.Runner.Wake());
        BeginChangeScan();
    }

    private IEnumerable<ParkedRunner> MarkAffectedRunners(StoreChange change)
    {
        string objectName = Encoding.UTF8.GetString(change.Current.Key.Span[ObjectKeyLayout.RootPrefix.Length..]).Split('/')[0];
        foreach (ParkedRunner parkedRunner in _parkedRunnersByName.GetValueOrDefault(objectName) ?? [])
        {
            if (parkedRunner.LastUnchangedRevision is not null || change.Revision <= parkedRunner.AppliedRevision)
                continue;
            parkedRunner.LastUnchangedRevision = change.Revision - 1;
            yield return parkedRunner;
        }
    }

    // Returns null if the changes cannot be read from the history, for example after a compaction.
    private ChangeBatch? TryReadChanges(long afterRevision)
    {
        try
        {
            return HostServices.Reader.Read(view => view.Revision <= afterRevision || afterRevision + 1 < view.CompactedRevision
                ? null
                : view.ReadChanges(
                    new ChangeQuery { FromRevision = afterRevision + 1, Key = AllObjectKeys.Start, RangeEnd = AllObjectKeys.End!.Value }))
                is { Status: RevisionStatus.Ok } changes ? changes : null;
        }
        catch (RaftKvException)
        {
            // The woken replicas hit the same failure, and report it.
            return null;
        }
    }

    private sealed class ParkedRunner(IObjectReplicaRunner runner, long appliedRevision)
    {
        public IObjectReplicaRunner Runner => runner;

        public long AppliedRevision => appliedRevision;

        /// <summary>The last revision without a change for this replica. Null until the replica must be woken.</summary>
        public long? LastUnchangedRevision { get; set; }
    }
}

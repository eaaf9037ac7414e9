using Microsoft.Extensions.Logging;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Telemetry;
using RaftKv.Raft;

namespace RaftKv.Housekeeping;

/// <summary>
/// Maintains the store while this member is the leader: raises alarms, clears them when their cause is gone, and compacts old history. It proposes
/// one command at a time, and retries a failure in the next pass.
/// </summary>
internal sealed class MaintenanceScheduler : IDisposable
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    // A second of writes can exceed a small quota, and writers wait while history is dropped for them.
    private static readonly TimeSpan _intervalAfterWrites = TimeSpan.FromMilliseconds(50);

    private readonly IRaftNode _node;
    private readonly KeyValueStateMachine _machine;
    private readonly StoreSpaceMonitor _spaceMonitor;
    private readonly TimeSpan _consistencyCheckInterval;
    private readonly long _historyRevisionsMax;
    private readonly TimeSpan _compactionInterval;
    private readonly bool _requiresManualAlarmClear;
    private readonly RevisionAgeTracker? _revisionAges;
    private readonly RevisionAgeRecord? _revisionAgeRecord;
    private readonly HistorySizeMonitor _historySizeMonitor;
    private readonly ILogger _logger;
    private readonly TimeProvider _timeProvider;
    private readonly long _startedAt;
    private readonly ITimer _timer;
    private readonly Lock _lock = new();
    private bool _isProposing;
    private bool _isLoadingAges;
    private TimeSpan _compactedAt;
    private (long Revision, long SeenAt) _lastWrite;

    // The current term, and the time since which this member has been the leader without finding that the members' states differ.
    private Term _term;
    private TimeSpan _consistentSince;

    public MaintenanceScheduler(
        IRaftNode node, KeyValueStateMachine machine, StoreSpaceMonitor spaceMonitor, HistorySizeMonitor historySizeMonitor,
        StoreReader reader, KeyValueStoreOptions options)
    {
        (_node, _machine, _spaceMonitor, _historySizeMonitor) = (node, machine, spaceMonitor, historySizeMonitor);
        (_consistencyCheckInterval, _compactionInterval) = (options.AttestationInterval, options.CompactionInterval);
        (_historyRevisionsMax, _requiresManualAlarmClear) = (options.HistoryRevisionsMax, options.AlarmsStay);
        _revisionAges = options.HistoryTimeMax > TimeSpan.Zero ? new RevisionAgeTracker(options.HistoryTimeMax) : null;
        _logger = StoreLogMessages.CreateLogger(options);
        _timeProvider = options.TimeProvider == options.NodeTimeProvider ? node.Time : options.TimeProvider;
        _startedAt = _timeProvider.GetTimestamp();
        _revisionAgeRecord = _revisionAges is null ? null : new RevisionAgeRecord(_revisionAges, reader, _timeProvider);
        // Revisions that expired before the start do not wait for a whole interval, because the process may not last that long.
        _compactedAt = _revisionAges is null ? TimeSpan.Zero : -_compactionInterval;
        _timer = node.Time.CreateTimer(static self => ((MaintenanceScheduler)self!).Tick(), this, _interval, _interval);
    }

    /// <summary>Given the revision that is due for compaction, returns the revision that may be compacted now. Null allows all of it.</summary>
    public Func<long, long>? LimitCompactionRevision { get; init; }

    /// <summary>Called at each pass. It must not block.</summary>
    public Action? OnTick { get; init; }

    /// <summary>Called at each pass while the member is the leader. It must not block.</summary>
    public required Action<RaftNodeStatus> OnLeaderTick { get; init; }

    /// <summary>Called at each pass while the member is a witness.</summary>
    public Action? OnWitnessTick { get; set; }

    public void Dispose() => _timer.Dispose();

    // Followers sample the revision too, so that a new leader knows which revisions are old.
    private void Tick()
    {
        StoreCommand? command;
        OnTick?.Invoke();
        if (_node.Status.IsWitness)
            OnWitnessTick?.Invoke();
        if (_machine.StoreFile.IsOpen && _node.Status.StopReason is null)
        {
            _historySizeMonitor.MeasureIfStoreIsLarge(_machine.Store.UsedBytes);
            if (_revisionAgeRecord is { IsStale: true } ageRecord && !_node.Status.IsWitness && !Interlocked.Exchange(ref _isLoadingAges, true))
                _node.ContinueRead(() => LoadRevisionAges(ageRecord));
        }
        bool isLeader = _node.Status.TermIfLeader is not null;
        if (isLeader)
            OnLeaderTick(_node.Status);
        // Writes continue during the pass. Read this first, so that no alarm is raised before the history was considered.
        bool isFull = isLeader && _spaceMonitor.IsFull;
        bool shouldDropHistory = isLeader && (isFull || _spaceMonitor.IsNearlyFull || _spaceMonitor.MustShrink)
            && !_machine.Store.IsSweepPaused && _historySizeMonitor.Policy.CanDropHistoryForWrites();
        lock (_lock)
        {
            TimeSpan now = _timeProvider.GetElapsedTime(_startedAt);
            RaftNodeStatus status = _node.Status;
            // The stored samples come first, so that each restart does not add a sample.
            if (_revisionAgeRecord is { IsLoaded: true })
                _revisionAges!.Record(now, _machine.RevisionSignal.Revision);
            if (status.TermIfLeader is { } term && (status.IsStateDisputed || term != _term))
                (_term, _consistentSince) = (term, now);
            command = _isProposing ? null
                : status.TermIfLeader is null ? NextDefaultLimitCommand(status)
                : NextAlarmCommand(status, now, isFull, shouldDropHistory) ?? (StoreCommand?)NextCompactionCommand(now, shouldDropHistory)
                    ?? NextDefaultLimitCommand(status) ?? NextRecordCommand(status, now);
            _isProposing |= command is not null;
            if (shouldDropHistory || (status.TermIfLeader is not null && _spaceMonitor.HasQuota && _historySizeMonitor.BytesMax > 0))
                ShortenIntervalAfterWrites();
        }
        if (command is not null)
            _ = ProposeAsync(command);
    }

    private void LoadRevisionAges(RevisionAgeRecord ageRecord)
    {
        if (ageRecord.TryRead() is { } storedAges)
        {
            lock (_lock)
            {
                TimeSpan now = _timeProvider.GetElapsedTime(_startedAt);
                ageRecord.Load(storedAges, now, _node.Status.NodeId);
                _revisionAges!.Record(now, _machine.RevisionSignal.Revision);
            }
        }
        Volatile.Write(ref _isLoadingAges, false);
    }

    private void ShortenIntervalAfterWrites()
    {
        if (_lastWrite.Revision != _machine.RevisionSignal.Revision)
            _lastWrite = (_machine.RevisionSignal.Revision, _node.Time.GetTimestamp());
        if (_node.Time.GetElapsedTime(_lastWrite.SeenAt) < _interval)
            _timer.Change(_intervalAfterWrites, _interval);
    }

    private ChangeAlarmCommand? NextAlarmCommand(RaftNodeStatus status, TimeSpan now, bool isFull, bool shouldDropHistory)
    {
        if (!MachineFormat.HasAlarms(status.ActiveFormat.Machine))
            return null;
        IReadOnlyList<StoreAlarm> alarms = _machine.Metadata.Alarms;
        bool mayShrink = shouldDropHistory
            && (_machine.Store.CompactedRevision < _machine.RevisionSignal.Revision || _machine.Store.CompactionPending);
        if (isFull && !mayShrink && _spaceMonitor.IsFull && !alarms.Any(alarm => alarm.Kind == AlarmKind.NoSpace))
            return CreateRaiseAlarmCommand(AlarmKind.NoSpace);
        // Propose the alarm even if it is already active, because members compare their states only while new entries are applied.
        if (status.IsStateDisputed)
            return CreateRaiseAlarmCommand(AlarmKind.Corrupt);
        StoreAlarm? resolvedAlarm = alarms.FirstOrDefault(alarm => alarm.EndsByItself && IsAlarmCauseGone(alarm.Kind, now));
        return resolvedAlarm is null ? null : new ChangeAlarmCommand(resolvedAlarm, clearsAlarm: true);
    }

    private UpdateRecordsCommand? NextRecordCommand(RaftNodeStatus status, TimeSpan now) =>
        AcceptsRecords(status) ? _historySizeMonitor.Policy.PendingRecordCommand ?? _revisionAgeRecord?.TakeDueCommand(now, status.NodeId) : null;

    private UpdateRecordsCommand? NextDefaultLimitCommand(RaftNodeStatus status) =>
        status.IsReady && !status.IsWitness && AcceptsRecords(status) ? _historySizeMonitor.Policy.PendingDefaultLimitCommand : null;

    private bool AcceptsRecords(RaftNodeStatus status) =>
        MachineFormat.HasRecords(status.ActiveFormat.Machine) && _machine.Metadata.Alarms.Count == 0;

    private ChangeAlarmCommand CreateRaiseAlarmCommand(AlarmKind kind) =>
        new(new StoreAlarm { Kind = kind, Member = _node.Status.NodeId, EndsByItself = !_requiresManualAlarmClear }, clearsAlarm: false);

    // Corrupt is cleared only after the leader has compared the whole store and found no difference. It waits twice as long as one comparison takes.
    private bool IsAlarmCauseGone(AlarmKind kind, TimeSpan now)
    {
        if (kind == AlarmKind.NoSpace)
            return _spaceMonitor.IsWellBelowQuota;
        long sliceCount = 2 + (_machine.Store.UsedBytes / StoreSliceHasher.SliceBytes);
        return _consistencyCheckInterval > TimeSpan.Zero && now - _consistentSince > 2 * sliceCount * _consistencyCheckInterval;
    }

    private CompactCommand? NextCompactionCommand(TimeSpan now, bool shouldDropHistory)
    {
        long compactedRevision = Math.Max(1, _machine.Store.CompactedRevision);
        long targetRevision = 0;
        if (now - _compactedAt >= _compactionInterval)
        {
            // Restart the interval even if nothing is due now, so that a burst of writes is not compacted as soon as it arrives.
            _compactedAt = _revisionAges is { NewestExpiredRevision: 0 } ? _compactedAt : now;
            targetRevision = _revisionAges?.NewestExpiredRevision ?? 0;
            // Compact in steps of an eighth of the limit, rather than spending a log entry on every revision.
            if (_historyRevisionsMax > 0
                && _machine.RevisionSignal.Revision - _historyRevisionsMax - compactedRevision >= Math.Max(1, _historyRevisionsMax / 8))
                targetRevision = Math.Max(targetRevision, _machine.RevisionSignal.Revision - _historyRevisionsMax);
        }
        targetRevision = Math.Max(targetRevision, _historySizeMonitor.CompactionTargetRevision);
        // Until writers have to wait, drop only the older half, so that watches that are slightly behind continue.
        if (shouldDropHistory && !_machine.Store.CompactionPending)
            targetRevision = Math.Max(
                targetRevision,
                _spaceMonitor.MustShrink ? _machine.RevisionSignal.Revision : (compactedRevision + _machine.RevisionSignal.Revision + 1) / 2);
        if (targetRevision > compactedRevision && LimitCompactionRevision is not null)
            targetRevision = LimitCompactionRevision(targetRevision);
        return targetRevision > compactedRevision ? new CompactCommand(targetRevision) : null;
    }

    private async Task ProposeAsync(StoreCommand command)
    {
        TraceSuppressor.Suppress();
        bool shouldReport = command is not ChangeAlarmCommand { ClearsAlarm: false } raiseCommand
            || !_machine.Metadata.Alarms.Contains(raiseCommand.Alarm);
        try
        {
            StoreResult result = await StoreProposer.ProposeWithoutSessionAsync(_node, command).InPlace();
            if (shouldReport && result.Status == StoreCommandStatus.Applied)
                OnCommandApplied(command);
        }
        catch (RaftKvException)
        {
            // Ignore the failure. The next pass, on this or another leader, determines again what is due.
        }
        finally
        {
            lock (_lock)
                _isProposing = false;
        }
    }

    private void OnCommandApplied(StoreCommand command)
    {
        NodeId nodeId = _node.Status.NodeId;
        if (command is UpdateRecordsCommand
            { Changes: [{ Name: not (BlobNames.RevisionAgesRecordName or HistoryLimitPolicy.DefaultHistoryLimitRecordName) }] })
            _historySizeMonitor.Policy.IsDecisionRecorded = true;
        else if (command is CompactCommand compaction)
            StoreLogMessages.Compacted(_logger, nodeId, compaction.Revision);
        else if (command is ChangeAlarmCommand { ClearsAlarm: true } clearCommand)
            StoreLogMessages.AlarmEnded(_logger, nodeId, clearCommand.Alarm.Kind);
        else if (command is ChangeAlarmCommand raiseCommand)
            StoreLogMessages.AlarmRaised(_logger, nodeId, raiseCommand.Alarm.Kind);
    }
}

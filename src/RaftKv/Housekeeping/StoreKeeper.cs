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
internal sealed class StoreKeeper : IDisposable
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    // A second of writes can exceed a small quota, and writers wait while history is dropped for them.
    private static readonly TimeSpan _busyInterval = TimeSpan.FromMilliseconds(50);

    private readonly IRaftNode _node;
    private readonly KeyValueStateMachine _machine;
    private readonly StoreSpace _space;
    private readonly StoreProposer _proposer;
    private readonly TimeSpan _attestationInterval;
    private readonly long _revisionsMax;
    private readonly TimeSpan _compactionInterval;
    private readonly bool _alarmsStay;
    private readonly HistorySamples? _samples;
    private readonly HistorySize _size;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly long _start;
    private readonly ITimer _passes;
    private readonly Lock _lock = new();
    private bool _isBusy;
    private TimeSpan _compactedAt;
    private (long Revision, long SeenAt) _lastWrite;

    // The current term, and the time since which this member has been the leader without finding that the members' states differ.
    private Term _term;
    private TimeSpan _soundSince;

    public StoreKeeper(
        IRaftNode node, KeyValueStateMachine machine, StoreSpace space, StoreProposer proposer, HistorySize size, KeyValueStoreOptions options)
    {
        (_node, _machine, _space, _proposer, _size) = (node, machine, space, proposer, size);
        (_attestationInterval, _compactionInterval) = (options.AttestationInterval, options.CompactionInterval);
        (_revisionsMax, _alarmsStay) = (options.HistoryRevisionsMax, options.AlarmsStay);
        _samples = options.HistoryTimeMax > TimeSpan.Zero ? new HistorySamples(options.HistoryTimeMax) : null;
        _logger = StoreLog.Of(options);
        _time = options.TimeProvider == options.MemberTime ? node.Time : options.TimeProvider;
        _start = _time.GetTimestamp();
        _passes = node.Time.CreateTimer(static self => ((StoreKeeper)self!).Pass(), this, _interval, _interval);
    }

    /// <summary>Given the revision that is due for compaction, returns the revision that may be compacted now. Null allows all of it.</summary>
    public Func<long, long>? AllowCompaction { get; init; }

    /// <summary>Called at each pass while the member is the leader. It must not block.</summary>
    public required Action<RaftNodeStatus> Leading { get; init; }

    /// <summary>Called at each pass while the member is a witness.</summary>
    public Action? FoundWitness { get; set; }

    public void Dispose() => _passes.Dispose();

    // Followers sample the revision too, so that a new leader knows which revisions are old.
    private void Pass()
    {
        StoreCommand? due;
        if (_node.Status.IsWitness)
            FoundWitness?.Invoke();
        if (_machine.IsOpen && _node.Status.StopReason is null)
            _size.Update(_machine.Store.UsedBytes);
        bool leads = _node.Status.LeadingTerm is not null;
        if (leads)
            Leading(_node.Status);
        // Writes continue during the pass. Read this first, so that no alarm is raised before the history was considered.
        bool isFull = leads && _space.IsFull;
        bool dropsHistory = leads && (isFull || _space.IsNearlyFull || _space.MustShrink) && _size.Policy.YieldsToWrites();
        lock (_lock)
        {
            TimeSpan now = _time.GetElapsedTime(_start);
            _samples?.Take(now, _machine.Signal.Revision);
            RaftNodeStatus status = _node.Status;
            if (status.LeadingTerm is not { } term)
                return;
            if (status.IsStateDisputed || term != _term)
                (_term, _soundSince) = (term, now);
            due = _isBusy ? null
                : DueAlarm(status, now, isFull, dropsHistory) ?? (StoreCommand?)DueCompaction(now, dropsHistory) ?? DueRecord(status);
            _isBusy |= due is not null;
            if (dropsHistory || (_space.HasQuota && _size.BytesMax > 0))
                HurryAfterWrites();
        }
        if (due is not null)
            _ = TellAsync(due);
    }

    private void HurryAfterWrites()
    {
        if (_lastWrite.Revision != _machine.Signal.Revision)
            _lastWrite = (_machine.Signal.Revision, _node.Time.GetTimestamp());
        if (_node.Time.GetElapsedTime(_lastWrite.SeenAt) < _interval)
            _passes.Change(_busyInterval, _interval);
    }

    private ChangeAlarmCommand? DueAlarm(RaftNodeStatus status, TimeSpan now, bool isFull, bool dropsHistory)
    {
        if (status.ActiveFormat.Machine < MachineFormat.Second)
            return null;
        IReadOnlyList<StoreAlarm> alarms = _machine.Alarms;
        bool mayShrink = dropsHistory && (_machine.Store.CompactedRevision < _machine.Signal.Revision || _machine.Store.CompactionPending);
        if (isFull && !mayShrink && _space.IsFull && !alarms.Any(alarm => alarm.Kind == AlarmKind.NoSpace))
            return Raise(AlarmKind.NoSpace);
        // Propose the alarm even if it is already active, because members compare their states only while new entries are applied.
        if (status.IsStateDisputed)
            return Raise(AlarmKind.Corrupt);
        StoreAlarm? over = alarms.FirstOrDefault(alarm => alarm.EndsByItself && HasGone(alarm.Kind, now));
        return over is null ? null : new ChangeAlarmCommand(over, isOver: true);
    }

    private ChangeRecordsCommand? DueRecord(RaftNodeStatus status) =>
        status.ActiveFormat.Machine >= MachineFormat.Second && _machine.Alarms.Count == 0 ? _size.Policy.DueRecord : null;

    private ChangeAlarmCommand Raise(AlarmKind kind) =>
        new(new StoreAlarm { Kind = kind, Member = _node.Status.NodeId, EndsByItself = !_alarmsStay }, isOver: false);

    // Corrupt is cleared only after the leader has compared the whole store and found no difference. It waits twice as long as one comparison takes.
    private bool HasGone(AlarmKind kind, TimeSpan now)
    {
        if (kind == AlarmKind.NoSpace)
            return _space.HasRoom;
        long slices = 2 + (_machine.Store.UsedBytes / StoreSlice.SliceBytes);
        return _attestationInterval > TimeSpan.Zero && now - _soundSince > 2 * slices * _attestationInterval;
    }

    private CompactCommand? DueCompaction(TimeSpan now, bool dropsHistory)
    {
        long compacted = Math.Max(1, _machine.Store.CompactedRevision);
        long old = 0;
        if (now - _compactedAt >= _compactionInterval)
        {
            // Restart the interval even if nothing is due now, so that a burst of writes is not compacted as soon as it arrives.
            _compactedAt = _samples is { Old: 0 } ? _compactedAt : now;
            old = _samples?.Old ?? 0;
            // Compact in steps of an eighth of the limit, rather than spending a log entry on every revision.
            if (_revisionsMax > 0 && _machine.Signal.Revision - _revisionsMax - compacted >= Math.Max(1, _revisionsMax / 8))
                old = Math.Max(old, _machine.Signal.Revision - _revisionsMax);
        }
        old = Math.Max(old, _size.DueRevision);
        // Until writers have to wait, drop only the older half, so that watches that are slightly behind continue.
        if (dropsHistory && !_machine.Store.CompactionPending)
            old = Math.Max(old, _space.MustShrink ? _machine.Signal.Revision : (compacted + _machine.Signal.Revision + 1) / 2);
        if (old > compacted && AllowCompaction is not null)
            old = AllowCompaction(old);
        return old > compacted ? new CompactCommand(old) : null;
    }

    private async Task TellAsync(StoreCommand command)
    {
        BackgroundTrace.Suppress();
        bool isNews = command is not ChangeAlarmCommand { IsOver: false } raised || !_machine.Alarms.Contains(raised.Alarm);
        try
        {
            StoreResult result = await _proposer.TellAsync(command).InPlace();
            if (isNews && result.Status == StoreStatus.Applied)
                Report(command);
        }
        catch (RaftKvException)
        {
            // Ignore the failure. The next pass, on this or another leader, determines again what is due.
        }
        finally
        {
            lock (_lock)
                _isBusy = false;
        }
    }

    private void Report(StoreCommand done)
    {
        NodeId node = _node.Status.NodeId;
        if (done is ChangeRecordsCommand)
            _size.Policy.IsRecorded = true;
        else if (done is CompactCommand compaction)
            StoreLog.Compacted(_logger, node, compaction.Revision);
        else if (done is ChangeAlarmCommand { IsOver: true } over)
            StoreLog.AlarmEnded(_logger, node, over.Alarm.Kind);
        else if (done is ChangeAlarmCommand raised)
            StoreLog.AlarmRaised(_logger, node, raised.Alarm.Kind);
    }
}

using RaftKv.Raft.Roles;

namespace RaftKv.Raft;

/// <summary>Warns once for each stall of the work that the caller has taken. It never changes what the protocol does.</summary>
internal sealed class CompletionMonitor(Protocol protocol, Action<LoopWarningKind, string> warn)
{
    private const int OverdueElectionTimeouts = 10;

    // Further reads are not watched, because the oldest ones already show a stall.
    private const int WatchedReadsMax = 64;

    private readonly long _overdueTicks = (long)OverdueElectionTimeouts * protocol.Options.ElectionTicks;
    private readonly List<LogRange> _pendingReads = [];
    private long _lastWriteNumber;
    private long _persistedNumber;
    private long? _snapshotBytes;
    private Stall _write;
    private Stall _apply;
    private Stall _read;
    private Stall _snapshot;

    public void OnTaken(Ready ready)
    {
        if (ready.Persist is not null)
            _lastWriteNumber = ready.Number;
        if (!ready.Snapshots.IsEmpty)
            _snapshotBytes ??= 0;
        foreach (LogRange range in ready.ReadLog.Span)
        {
            if (_pendingReads.Count < WatchedReadsMax && !_pendingReads.Contains(range))
                _pendingReads.Add(range);
        }
    }

    public void OnPersisted(long readyNumber) => _persistedNumber = Math.Max(_persistedNumber, readyNumber);

    public void OnLogRead(LogRange range)
    {
        // A leader may request the same range again before the next tick.
        if (_pendingReads.IndexOf(range) == 0)
            _read = default;
        _pendingReads.Remove(range);
    }

    public void OnSnapshotProgressed(long receivedBytes) => _snapshotBytes = _snapshotBytes is null ? null : receivedBytes;

    public void OnSnapshotEnded()
    {
        _snapshotBytes = null;
        _snapshot = default;
    }

    public void Tick()
    {
        if (_write.Tick(_persistedNumber < _lastWriteNumber ? _persistedNumber : null) == _overdueTicks)
        {
            Warn(LoopWarningKind.PersistOverdue, $"the writes through Ready {_lastWriteNumber}",
                "Call Persisted with Ready.Number once Ready.Persist is durable. If the loop does that, check the disk.");
        }
        (LogIndex applied, LogIndex handedOut) = (protocol.ApplyFlow.AppliedIndex, protocol.ApplyFlow.LastIndexSentToApply);
        if (_apply.Tick(applied < handedOut ? applied.Value : null) == _overdueTicks)
        {
            Warn(LoopWarningKind.ApplyOverdue, $"applying the entries {applied.Next} to {handedOut}",
                "Call Applied with the last index of Ready.Apply, even if that entry is not a command.");
        }
        if (_read.Tick(_pendingReads.Count > 0 ? _pendingReads[0].First.Value : null) == _overdueTicks)
        {
            Warn(LoopWarningKind.LogReadOverdue, $"reading the entries {_pendingReads[0].First} to {_pendingReads[0].Last}",
                "Call LogRead with each unchanged range of Ready.ReadLog, and with no entries if they cannot be read.");
        }
        if (_snapshot.Tick(_snapshotBytes) == _overdueTicks)
        {
            Warn(LoopWarningKind.SnapshotOverdue, "the snapshot in Ready.Snapshots",
                "Call SnapshotProgressed while you fetch it, and then SnapshotInstalled or SnapshotFailed.");
        }
    }

    private void Warn(LoopWarningKind kind, string work, string advice) =>
        warn(kind, $"For {_overdueTicks} ticks, the loop has reported no progress on {work}. {advice}");

    private struct Stall
    {
        private long? _progress;
        private long _ticks;

        // Returns for how many ticks the progress has been the same. A null progress means that no work is pending.
        public long Tick(long? progress)
        {
            _ticks = progress is not null && progress == _progress ? _ticks + 1 : 0;
            _progress = progress;
            return _ticks;
        }
    }
}

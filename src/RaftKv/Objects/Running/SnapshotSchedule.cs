namespace RaftKv.Objects;

/// <summary>Decides when a replica takes a snapshot, and when it deletes the entries that a snapshot covers. Not thread-safe.</summary>
/// <param name="time">The member's clock.</param>
/// <param name="requestTimeout">
/// How long entries are kept after their snapshot. A caller on a slower replica may wait this long for their results.
/// </param>
internal sealed class SnapshotSchedule(TimeProvider time, TimeSpan requestTimeout)
{
    private const long LogBytesMin = 1024 * 1024;

    private const long LowSpaceLogBytesMin = 64 * 1024;

    // The overhead of an entry, in addition to its value.
    private const int EntryOverheadBytes = 128;

    // The maximum average write rate of snapshots that are triggered by time alone.
    private const double TimedSnapshotBytesPerSecondMax = 100_000;

    // The interval starts short, so that a developer sees serialization errors early. It then doubles, so that a rarely changed object gets few
    // snapshots.
    private static readonly TimeSpan IntervalMin = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan IntervalMax = TimeSpan.FromHours(1);

    // During an erasure, entries are kept only this long. A caller on a replica that is further behind loses its command's result.
    private static readonly TimeSpan RetentionDuringErasure = TimeSpan.FromSeconds(1);

    // Followers wait this much longer, so that the leader does the work if it runs the object.
    public static readonly TimeSpan FollowerExtraDelay = TimeSpan.FromSeconds(3);

    private readonly Queue<(long Revision, long SeenAt)> _pendingTruncations = new();
    private TimeSpan _interval = IntervalMin;
    private long _lastCheckpointAt = time.GetTimestamp();
    private long _logBytesSinceCheckpoint;
    private long _stateBytes;
    private long _lastCommandRevision;
    private long _snapshotRevision;
    private bool _isSnapshotRequested;

    /// <summary>
    /// Whether the entries since the last checkpoint are larger than a snapshot. Taking one then at most doubles the bytes written.
    /// </summary>
    /// <param name="freeBytes">
    /// The space left in the store. The snapshot is taken earlier if the entries would use up the space that it needs.
    /// </param>
    public bool IsLogLongEnoughToSnapshot(long freeBytes) =>
        _logBytesSinceCheckpoint >= Math.Min(
            Math.Max(LogBytesMin, _stateBytes), Math.Max(Math.Max(LowSpaceLogBytesMin, _stateBytes / 8), freeBytes - _stateBytes));

    /// <summary>The revision of the newest entry with commands; 0 if the loaded snapshot includes all.</summary>
    public long LastCommandRevision => _lastCommandRevision;

    /// <summary>Makes a snapshot due at once.</summary>
    public void RequestSnapshot() => _isSnapshotRequested = true;

    /// <summary>
    /// Counts a rollback, which replays the log, toward the next snapshot. After several rollbacks, a snapshot is cheaper than more replays.
    /// </summary>
    public void OnRollback(long replayedBytes) => _logBytesSinceCheckpoint += replayedBytes / 8;

    /// <summary>Called when the replica has loaded the snapshot at a revision. The revision is 0 if there is no snapshot.</summary>
    public void Reset(long revision)
    {
        // Keep the pending truncations unless the revision went back. Otherwise a replica that reloads often would never delete entries.
        if (revision < _snapshotRevision)
            _pendingTruncations.Clear();
        (_snapshotRevision, _logBytesSinceCheckpoint, _stateBytes, _lastCommandRevision, _isSnapshotRequested) = (0, 0, 0, 0, false);
    }

    public void OnCommandEntry(KeyValue entry) =>
        (_lastCommandRevision, _logBytesSinceCheckpoint) = (entry.ModRevision, _logBytesSinceCheckpoint + entry.Value.Length + EntryOverheadBytes);

    // The interval doubles even if the snapshot fails, because each failed checkpoint stays in the log and is replayed at every start.
    public void OnCheckpoint()
    {
        (_logBytesSinceCheckpoint, _lastCheckpointAt, _isSnapshotRequested) = (0, time.GetTimestamp(), false);
        _interval = _interval * 2 < IntervalMax ? _interval * 2 : IntervalMax;
    }

    public void OnSnapshot(ObjectSnapshotHeader header)
    {
        if (header.CheckpointRevision == _snapshotRevision)
            return;
        (_snapshotRevision, _stateBytes) = (header.CheckpointRevision, header.StateLength);
        _pendingTruncations.Enqueue((header.CheckpointRevision, time.GetTimestamp()));
    }

    /// <summary>Returns the time until the next snapshot is due. Zero or less means that it is due now.</summary>
    public TimeSpan TimeUntilSnapshot(bool isLeader) => _isSnapshotRequested ? TimeSpan.Zero
        : _lastCommandRevision <= _snapshotRevision ? TimeSpan.MaxValue
        : TimeSpan.FromSeconds(
            Math.Max(_interval.TotalSeconds, _stateBytes / TimedSnapshotBytesPerSecondMax)) - ElapsedMinusFollowerDelay(_lastCheckpointAt, isLeader);

    /// <summary>Whether entries wait to be deleted.</summary>
    public bool HasPendingTruncations => _pendingTruncations.Count > 0;

    /// <summary>Returns the revision up to which entries may be deleted now, or 0 if nothing new is due.</summary>
    /// <param name="isLeader">Whether this member is the leader.</param>
    /// <param name="isErasing">Whether an erasure waits for the deletion.</param>
    public long TakeDueTruncationRevision(bool isLeader, bool isErasing)
    {
        TimeSpan retention = isErasing && RetentionDuringErasure < requestTimeout ? RetentionDuringErasure : requestTimeout;
        long revision = 0;
        while (_pendingTruncations.TryPeek(out (long Revision, long SeenAt) oldestTruncation)
            && ElapsedMinusFollowerDelay(oldestTruncation.SeenAt, isLeader) >= retention)
            revision = _pendingTruncations.Dequeue().Revision;
        return revision;
    }

    private TimeSpan ElapsedMinusFollowerDelay(long since, bool isLeader) =>
        time.GetElapsedTime(since) - (isLeader ? TimeSpan.Zero : FollowerExtraDelay);
}

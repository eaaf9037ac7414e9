namespace RaftKv.Objects;

/// <summary>When a replica asks for a checkpoint, and when it deletes the entries that a snapshot holds. For one thread at a time.</summary>
/// <param name="time">The member's clock.</param>
/// <param name="requestTimeout">How long entries outlive their snapshot: until then a caller on a slower replica may wait for their results.</param>
internal sealed class SnapshotSchedule(TimeProvider time, TimeSpan requestTimeout)
{
    private const long LogBytesMin = 1024 * 1024;

    private const long TightLogBytesMin = 64 * 1024;

    // What an entry costs beside its value.
    private const int EntryBytes = 128;

    // A snapshot that is due by time alone writes no more than this in a second, on average.
    private const double BytesPerSecondMax = 100_000;

    // The first ones come soon, so that a developer hears of a mistake. An object that is seldom changed gets few.
    private static readonly TimeSpan IntervalMin = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan IntervalMax = TimeSpan.FromHours(1);

    // The others leave the work to the leader, unless it has no such object.
    public static readonly TimeSpan FollowerDelay = TimeSpan.FromSeconds(3);

    private readonly Queue<(long Revision, long SeenAt)> _snapshots = new();
    private TimeSpan _interval = IntervalMin;
    private long _checkpointAt = time.GetTimestamp();
    private long _logBytes;
    private long _stateBytes;
    private long _lastCommand;
    private long _snapshot;
    private bool _isRequested;

    /// <summary>Whether the entries since the last checkpoint outweigh a snapshot, so that writing one at most doubles what is written.</summary>
    /// <param name="roomBytes">What the store still takes. The snapshot comes earlier if the entries would use up the room for it.</param>
    public bool IsLogLong(long roomBytes) =>
        _logBytes >= Math.Min(Math.Max(LogBytesMin, _stateBytes), Math.Max(Math.Max(TightLogBytesMin, _stateBytes / 8), roomBytes - _stateBytes));

    /// <summary>The revision of the newest entry with commands; 0 if the loaded snapshot includes all.</summary>
    public long LastCommand => _lastCommand;

    /// <summary>Makes a snapshot due at once.</summary>
    public void Request() => _isRequested = true;

    /// <summary>Counts a rollback, which has replayed the log. After several of them a snapshot is cheaper than the next one.</summary>
    public void NoteRollback(long replayedBytes) => _logBytes += replayedBytes / 8;

    /// <summary>The replica has loaded the snapshot of a revision, or 0 for none.</summary>
    public void Reset(long revision)
    {
        // Earlier snapshots keep their turn, or a replica that loads often would never delete entries.
        if (revision < _snapshot)
            _snapshots.Clear();
        (_snapshot, _logBytes, _stateBytes, _lastCommand) = (0, 0, 0, 0);
    }

    public void NoteCommands(KeyValue entry) => (_lastCommand, _logBytes) = (entry.ModRevision, _logBytes + entry.Value.Length + EntryBytes);

    // The interval grows also if the snapshot fails, because each attempt stays in the log and is repeated at every start.
    public void NoteCheckpoint()
    {
        (_logBytes, _checkpointAt, _isRequested) = (0, time.GetTimestamp(), false);
        _interval = _interval * 2 < IntervalMax ? _interval * 2 : IntervalMax;
    }

    public void NoteSnapshot(SnapshotHeader header)
    {
        if (header.Revision == _snapshot)
            return;
        (_snapshot, _stateBytes) = (header.Revision, header.Length);
        _snapshots.Enqueue((header.Revision, time.GetTimestamp()));
    }

    /// <summary>How long until commands have waited for a snapshot for long enough; zero or less if they have.</summary>
    public TimeSpan UntilSnapshot(bool leads) => _isRequested ? TimeSpan.Zero
        : _lastCommand <= _snapshot ? TimeSpan.MaxValue
        : TimeSpan.FromSeconds(Math.Max(_interval.TotalSeconds, _stateBytes / BytesPerSecondMax)) - Waited(_checkpointAt, leads);

    /// <summary>Whether entries wait to be deleted.</summary>
    public bool HasTruncations => _snapshots.Count > 0;

    /// <summary>The revision up to which entries may go now; 0 if that has been told before.</summary>
    public long TakeTruncation(bool leads)
    {
        long revision = 0;
        while (_snapshots.TryPeek(out (long Revision, long SeenAt) oldest) && Waited(oldest.SeenAt, leads) >= requestTimeout)
            revision = _snapshots.Dequeue().Revision;
        return revision;
    }

    private TimeSpan Waited(long since, bool leads) => time.GetElapsedTime(since) - (leads ? TimeSpan.Zero : FollowerDelay);
}

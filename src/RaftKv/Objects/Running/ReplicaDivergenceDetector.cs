using System.Buffers.Binary;

namespace RaftKv.Objects;

/// <summary>Detects soon after a command whether the replicas' states differ, without the cost of a snapshot. Not thread-safe.</summary>
/// <remarks>
/// One replica writes a hash request to the log. Every replica hashes its state at that entry, and the requester then writes its own hash. Equal
/// states can serialize differently, so a mismatch only triggers a snapshot, at which the replicas compare their states exactly.
/// </remarks>
internal sealed class ReplicaDivergenceDetector(TimeProvider time)
{
    private static readonly TimeSpan ComparisonInterval = TimeSpan.FromSeconds(30);

    // A request is repeated after this time, because the replica that should write the hash or the snapshot may have stopped.
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(15);

    private (long Since, TimeSpan Wait)? _nextRequestSchedule;
    private long _lastCommandRevision;
    private long _hashRequestRevision;

    /// <summary>
    /// This replica's hash at the last request, encoded as for <see cref="ObjectLogEntry.PreviousCheckpointRevision"/>. Null if there is none.
    /// </summary>
    public long? LocalStateHash { get; private set; }

    /// <summary>Whether another replica reported a different hash since the last checkpoint.</summary>
    public bool HasMismatch { get; set; }

    /// <summary>How long until a request is due; negative if it is overdue.</summary>
    public TimeSpan TimeUntilHashRequest =>
        _nextRequestSchedule is var (scheduledAt, delay) ? delay - time.GetElapsedTime(scheduledAt) : TimeSpan.FromDays(1);

    /// <summary>
    /// Called when the replica has loaded a snapshot. Its state then equals that of the snapshot's writer, so nothing needs comparing.
    /// </summary>
    public void Reset() => (_nextRequestSchedule, _lastCommandRevision, LocalStateHash, HasMismatch) = (null, 0, null, false);

    public void OnCommandEntry(long revision) =>
        (_lastCommandRevision, _nextRequestSchedule) = (revision, _nextRequestSchedule ?? (time.GetTimestamp(), ComparisonInterval));

    public void OnStatesEqual(long revision) =>
        _nextRequestSchedule = _lastCommandRevision > revision ? (time.GetTimestamp(), ComparisonInterval) : null;

    /// <summary>Applies a request or another replica's hash.</summary>
    public void ApplyHashEntry(ObjectLogEntry entry, Func<SerializedState> serializeState)
    {
        if (entry.PreviousCheckpointRevision == ObjectLogEntry.HashRequestMarker)
        {
            (_hashRequestRevision, LocalStateHash) = (entry.StoredPair!.ModRevision, null);
            try
            {
                LocalStateHash = long.MinValue | (BinaryPrimitives.ReadInt64LittleEndian(serializeState().Hash.Span) >>> 2);
            }
            catch (Exception)
            {
                // Trigger a snapshot, which fails in the same way and reports the exception.
                HasMismatch = true;
            }
            _nextRequestSchedule = (time.GetTimestamp(), RetryInterval);
        }
        else if (entry.PreviousCheckpointRevision == LocalStateHash)
        {
            OnStatesEqual(_hashRequestRevision);
        }
        else
        {
            HasMismatch |= LocalStateHash is not null;
        }
    }
}

namespace RaftKv.Objects;

/// <summary>
/// Decides which replica should store the next snapshot. All replicas adopt a snapshot, so it should come from a replica whose callers have seen the
/// results. If no such replica runs, the one that has run longest is the most likely to have the same build. Thread-safe.
/// </summary>
internal sealed class SnapshotReplicaSelector(ObjectHostServices host, ReplicaRoster roster)
{
    // How long to wait for the preferred replica. It is shorter than the patience of a stalled replica, which waits for the same snapshot.
    private static readonly TimeSpan PreferredReplicaTimeout = TimeSpan.FromSeconds(2);

    private volatile TaskCompletionSource _snapshotStoredSignal = new();
    private long _snapshotRevision;
    private long _lastOwnCommandRevision;
    private long _lastEntryId;

    /// <summary>
    /// Whether another replica could be preferred. Unlike <see cref="PrefersOtherReplica"/>, it also holds while this replica lags.
    /// </summary>
    public bool HasCandidates => FindCandidates().Any();

    /// <summary>Whether another running replica should store the snapshot.</summary>
    public bool PrefersOtherReplica => FindCandidates().Any(
        peer => peer.HasSentEntry(Volatile.Read(ref _lastEntryId))
            || peer.StoredAtRevision < (roster.CurrentView.LocalDeclaration?.StoredAtRevision ?? long.MaxValue));

    public void OnCommandEntry(long revision, long entryId)
    {
        Volatile.Write(ref _lastEntryId, entryId);
        if (roster.CurrentView.LocalDeclaration?.HasSentEntry(entryId) == true)
            Volatile.Write(ref _lastOwnCommandRevision, revision);
    }

    /// <summary>Called when the replica's state agrees with the snapshot at a revision.</summary>
    public void OnSnapshot(long revision)
    {
        if (Interlocked.Exchange(ref _snapshotRevision, revision) != revision)
            Interlocked.Exchange(ref _snapshotStoredSignal, new TaskCompletionSource()).SetResult();
    }

    /// <summary>Waits for a snapshot that includes a revision. Returns false if none is stored in time.</summary>
    public async Task<bool> WaitForSnapshotAsync(long revision, CancellationToken cancellationToken)
    {
        Task timeoutTask = InPlaceTask.WhenAny(InPlaceTask.Delay(PreferredReplicaTimeout, host.Node.Time), host.Node.Stopped);
        for (Task snapshotStoredTask = _snapshotStoredSignal.Task; Volatile.Read(ref _snapshotRevision) < revision; snapshotStoredTask =
            _snapshotStoredSignal.Task)
        {
            if ((await InPlaceTask.WhenAny(snapshotStoredTask, timeoutTask).OrCanceled(cancellationToken).InPlace()).Is(timeoutTask))
                return false;
        }
        return true;
    }

    // Between builds with different properties, the properties decide. A replica that is stalled at a command that throws needs a snapshot at once.
    private IEnumerable<ObjectReplicaDeclaration> FindCandidates() =>
        Volatile.Read(ref _lastOwnCommandRevision) > Volatile.Read(ref _snapshotRevision)
        || roster.FindPeerWithExtraProperty() is not null
        || roster.CurrentView.Peers.Any(static peer => peer.Declaration is { StalledAtRevision: > 0, IsPriorityRecorder: true })
            ? []
            : roster.FindRunningPeers().Where(static peer => !peer.LacksLocalProperty).Select(static peer => peer.Declaration);
}

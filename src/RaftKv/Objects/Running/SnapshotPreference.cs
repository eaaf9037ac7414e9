namespace RaftKv.Objects;

/// <summary>
/// Decides which replica should store the next snapshot. All replicas adopt a snapshot, so it should come from a replica whose callers have seen the
/// results. If no such replica runs, the one that has run longest is the most likely to have the same build. Thread-safe.
/// </summary>
internal sealed class SnapshotPreference(ObjectHost host, ReplicaRoster roster)
{
    // How long to wait for the preferred replica. It is shorter than the patience of a stalled replica, which waits for the same snapshot.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

    private volatile TaskCompletionSource _stored = new();
    private long _snapshot;
    private long _lastOwnCommand;
    private long _lastEntryId;

    /// <summary>Whether another replica could be preferred. Unlike <see cref="PrefersOther"/>, it also holds while this replica lags.</summary>
    public bool HasCandidates => FindCandidates().Any();

    /// <summary>Whether another running replica should store the snapshot.</summary>
    public bool PrefersOther => FindCandidates().Any(
        other => other.HasSent(Volatile.Read(ref _lastEntryId)) || other.StoredAt < (roster.Current.Own?.StoredAt ?? long.MaxValue));

    public void NoteCommands(long revision, long entryId)
    {
        Volatile.Write(ref _lastEntryId, entryId);
        if (roster.Current.Own?.HasSent(entryId) == true)
            Volatile.Write(ref _lastOwnCommand, revision);
    }

    /// <summary>Called when the replica's state agrees with the snapshot at a revision.</summary>
    public void NoteSnapshot(long revision)
    {
        if (Interlocked.Exchange(ref _snapshot, revision) != revision)
            Interlocked.Exchange(ref _stored, new TaskCompletionSource()).SetResult();
    }

    /// <summary>Waits for a snapshot that includes a revision. Returns false if none is stored in time.</summary>
    public async Task<bool> WaitForSnapshotAsync(long revision, CancellationToken cancellationToken)
    {
        Task late = Task.WhenAny(Task.Delay(Patience, host.Node.Time, CancellationToken.None), host.Node.Stopped);
        for (Task stored = _stored.Task; Volatile.Read(ref _snapshot) < revision; stored = _stored.Task)
        {
            if (await Task.WhenAny(stored, late).WaitAsync(cancellationToken).InPlace() == late)
                return false;
        }
        return true;
    }

    // Between builds with different properties, the properties decide. A replica that is stalled at a command that throws needs a snapshot at once.
    private IEnumerable<Declaration> FindCandidates() => Volatile.Read(ref _lastOwnCommand) > Volatile.Read(ref _snapshot)
        || roster.FindBetterInformed() is not null || roster.Current.Others.Any(static one => one.Declared is { StalledAt: > 0, RecordsFirst: true })
            ? []
            : roster.FindRunning().Where(static other => !other.LacksMember).Select(static other => other.Declared);
}

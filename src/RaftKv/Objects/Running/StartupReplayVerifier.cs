namespace RaftKv.Objects;

/// <summary>
/// Keeps a starting replica from serving a state that it has only replayed, because its build may give the stored commands another meaning. The
/// replica declares itself stalled, and a running replica responds with a snapshot. See ObjectReplayTests. Not thread-safe.
/// </summary>
internal sealed class StartupReplayVerifier(ObjectHostServices host, ReplicaRoster roster)
{
    // The assumed minimum speed of storing a snapshot.
    private const double SnapshotWriteBytesPerSecondMin = 1_000_000;

    // How long to wait for a small snapshot while there is a leader. The other replicas may have crashed, or may be unable to store one.
    private static readonly TimeSpan SnapshotTimeout = TimeSpan.FromSeconds(3);

    private bool _hasReachedOwnDeclaration;
    private bool _isReplayConfirmed;
    private long _waitStartedAt;

    /// <summary>The revision that a snapshot must include to confirm the replay, or 0 if the replica waits for none.</summary>
    public long AwaitedSnapshotRevision { get; private set; }

    /// <summary>Whether a difference from that snapshot proves a changed command. A build with fewer properties differs anyway.</summary>
    public bool ExpectsEqualState { get; private set; }

    /// <summary>Advances the confirmation. Returns whether the replica may serve calls and store snapshots.</summary>
    /// <param name="appliedRevision">The revision that the state reflects.</param>
    /// <param name="lastCommandRevision">The revision of the state's last command.</param>
    /// <param name="snapshotRevision">The revision of the newest snapshot.</param>
    /// <param name="stateBytes">The size of the snapshot that is being stored, or 0. Null if no snapshot can be expected.</param>
    public bool TryConfirmReplay(long appliedRevision, long lastCommandRevision, long snapshotRevision, long? stateBytes)
    {
        if (_isReplayConfirmed)
            return true;
        // The replay ends at this replica's declaration. Until the replica has seen that, its member may still be catching up.
        if (!_hasReachedOwnDeclaration && roster is { HasStoredDeclaration: true, CurrentView.LocalDeclaration: { } declaration }
            && appliedRevision >= declaration.StoredAtRevision)
        {
            (_hasReachedOwnDeclaration, _waitStartedAt) = (true, host.Node.Time.GetTimestamp());
            AwaitedSnapshotRevision = snapshotRevision < declaration.StoredAtRevision && !roster.HasPropertiesOthersWouldDrop
                ? lastCommandRevision
                : 0;
            ExpectsEqualState = !roster.CurrentView.Peers.Any(static peer => peer.LacksLocalProperty);
        }
        if (host.Node.Leader is null)
            _waitStartedAt = host.Node.Time.GetTimestamp();
        if (AwaitedSnapshotRevision <= snapshotRevision || stateBytes is null || !roster.FindRunningPeers().Any()
            || host.Node.Time.GetElapsedTime(_waitStartedAt) >= SnapshotTimeout + TimeSpan.FromSeconds(
                stateBytes.Value / SnapshotWriteBytesPerSecondMin))
        {
            (AwaitedSnapshotRevision, ExpectsEqualState) = (0, false);
        }
        roster.StalledAtRevision = AwaitedSnapshotRevision;
        _isReplayConfirmed = _hasReachedOwnDeclaration && AwaitedSnapshotRevision == 0 && roster.IsDeclarationCurrent;
        // A store that rejects writes cannot confirm anything, and must stay readable.
        return _isReplayConfirmed || roster.IsDeclarationRejected || host.Proposer.RefusesPuts;
    }
}

using System.Collections.Concurrent;
using RaftKv.Calls;
using RaftKv.Raft;

namespace RaftKv.Objects;

/// <summary>Takes a replica's snapshots, checks those of other replicas, and deletes the entries that they replace. Not thread-safe.</summary>
internal sealed class ObjectSnapshotManager<TState>(
    ObjectHostServices host, ObjectKeyLayout keyLayout, ObjectCodec<TState> codec, RebuildableObjectState<TState> state, ReplicaRoster roster,
    ObjectCommandSender<TState> sender,
    ObjectWarningTracker warnings, Action wakeRunner)
    where TState : class, new()
{
    private const int PendingCheckpointsMax = 4;

    private readonly StoredObjectReader _reader = new(host.Reader, keyLayout);
    private readonly ObjectSnapshotWriter _writer = new(host, keyLayout);
    private readonly SnapshotSchedule _schedule = new(host.Node.Time, host.RequestTimeout);
    private readonly ThrottledBackgroundJob _storeSnapshotJob = new(
        host, keyLayout.ObjectName, "store a snapshot", TimeSpan.FromSeconds(1), wakeRunner);
    private readonly ThrottledBackgroundJob _compareStatesJob = new(
        host, keyLayout.ObjectName, "compare the states of its replicas", TimeSpan.FromSeconds(5));
    private readonly ReplicaDivergenceDetector _divergenceDetector = new(host.Node.Time);
    private readonly SnapshotReplicaSelector _replicaSelector = new(host, roster);
    private readonly ThrottledBackgroundJob _deleteOldDataJob = new(host, keyLayout.ObjectName, "delete old commands or chunks", TimeSpan.Zero);

    // This replica's state hashes at the checkpoints whose snapshots are not stored yet.
    private readonly List<CheckpointStateHash> _pendingCheckpoints = [];

    // Snapshot calls that wait for another replica to store the snapshot, because this build would drop some of the state's data.
    private readonly ConcurrentDictionary<PendingObjectCall<TState>, (long Revision, string Reason)> _callsAwaitingPeerSnapshot = new();
    private CheckpointStateHash? _mismatchedCheckpoint;
    private bool _hasLocalCommandSinceCheckpoint;
    private long _checkpointBytes;

    // When the replica applied the first checkpoint after the newest snapshot.
    private long _oldestPendingCheckpointAt;

    // The revision of the last command before this replica's last request for a snapshot.
    private long _snapshotRequestedForRevision;

    // When the last check for chunks of failed snapshots ran, and the revision of the newest such chunk then. Null if no check is pending.
    private (long Since, long Newest)? _orphanChunkCheck;

    public StartupReplayVerifier ReplayVerifier { get; } = new(host, roster);

    /// <summary>The newest snapshot that this replica has seen.</summary>
    public ObjectSnapshotHeader? LatestSnapshotHeader { get; private set; }

    /// <summary>The revision of the last checkpoint that took effect.</summary>
    public long LastCheckpointRevision { get; private set; }

    /// <summary>When this replica saw the newest snapshot being stored. Null if it has only loaded snapshots.</summary>
    public long? SnapshotStoredAt { get; private set; }

    /// <summary>How long <see cref="StartDueWork"/> has nothing to do, unless the object's keys change.</summary>
    public TimeSpan TimeUntilWorkDue => _storeSnapshotJob.IsRunning || _deleteOldDataJob.IsRunning || _schedule.HasPendingTruncations
        || !_callsAwaitingPeerSnapshot.IsEmpty
        || _orphanChunkCheck is not null
        ? TimeSpan.Zero
        : TimeSpan.FromTicks(Math.Min(_schedule.TimeUntilSnapshot(isLeader: true).Ticks, TimeUntilStateComparison.Ticks));

    // A comparison is useful only if there are other replicas, and this one can store the resulting snapshot.
    private TimeSpan TimeUntilStateComparison =>
        roster.CurrentView.Peers.Length == 0 || warnings.BlocksSnapshots ? TimeSpan.MaxValue : _divergenceDetector.TimeUntilHashRequest;

    // Whether any replica is likely to be able to store this state.
    private bool CanStoreSnapshot => !warnings.Has(ObjectWarningKind.Serialization) && host.BytesUntilQuota > (LatestSnapshotHeader?.StateLength ?? 0)
        && (state.UnknownPropertyPaths.Count == 0 || roster.CurrentView.Peers.Any(static peer => peer.PeerOnlyPropertyPath is not null));

    // Whether a checkpoint has produced no snapshot for a long time. The preferred replica may be unable to store one.
    private bool IsCheckpointSnapshotOverdue =>
        LastCheckpointRevision > (LatestSnapshotHeader?.CheckpointRevision ?? 0)
            && host.Node.Time.GetElapsedTime(Volatile.Read(ref _oldestPendingCheckpointAt)) > host.RequestTimeout;

    /// <summary>Completes when a snapshot is stored, by the preferred replica or else by this one. Thread-safe.</summary>
    /// <param name="previousCheckpointOrMarker">See <see cref="ObjectLogEntry.PreviousCheckpointRevision"/>.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task SnapshotAsync(long previousCheckpointOrMarker, CancellationToken cancellationToken)
    {
        // An automatic snapshot passes the waiting commands, so that a flood cannot postpone it.
        if (previousCheckpointOrMarker == ObjectLogEntry.UnconditionalCheckpointMarker)
            await sender.WaitForEarlierCommandsAsync(cancellationToken).InPlace();
        // An automatic snapshot starts from a current state. For a call, the request's entry first brings this replica up to date.
        if (!IsCheckpointSnapshotOverdue && !warnings.BlocksSnapshots
            && (previousCheckpointOrMarker == ObjectLogEntry.UnconditionalCheckpointMarker
                ? _replicaSelector.HasCandidates
                : _replicaSelector.PrefersOtherReplica))
        {
            await WriteControlEntryAsync(ObjectLogEntry.SnapshotRequestMarker, cancellationToken).InPlace();
            if (HasCommandsSinceSnapshot && _replicaSelector.PrefersOtherReplica
                && await _replicaSelector.WaitForSnapshotAsync(Volatile.Read(ref _snapshotRequestedForRevision), cancellationToken).InPlace())
            {
                return;
            }
        }
        await WriteControlEntryAsync(previousCheckpointOrMarker, cancellationToken).InPlace();
    }

    /// <summary>Completes when a snapshot includes all commands so far. Thread-safe.</summary>
    /// <remarks>Replicas that stop together share one snapshot. Otherwise the slowest would still be writing when the quorum ends.</remarks>
    public async Task SnapshotAllCommandsAsync(CancellationToken cancellationToken)
    {
        await WriteControlEntryAsync(ObjectLogEntry.SnapshotRequestMarker, cancellationToken).InPlace();
        (long lastCommandRevision, long checkpointRevision) = (Volatile.Read(ref _snapshotRequestedForRevision), LastCheckpointRevision);
        if (IsCheckpointSnapshotOverdue
            || (lastCommandRevision > checkpointRevision && !_replicaSelector.PrefersOtherReplica && roster.FindPeerWithExtraProperty() is null))
            await WriteControlEntryAsync(checkpointRevision, cancellationToken).InPlace();
        if (!await _replicaSelector.WaitForSnapshotAsync(lastCommandRevision, cancellationToken).InPlace())
            await WriteControlEntryAsync(ObjectLogEntry.UnconditionalCheckpointMarker, cancellationToken).InPlace();
    }

    /// <inheritdoc cref="StartupReplayVerifier.TryConfirmReplay"/>
    public bool TryConfirmReplay(long appliedRevision) => ReplayVerifier.TryConfirmReplay(
        appliedRevision, _schedule.LastCommandRevision, LatestSnapshotHeader?.CheckpointRevision ?? 0,
        !CanStoreSnapshot ? null : LastCheckpointRevision > ReplayVerifier.AwaitedSnapshotRevision ? _checkpointBytes : 0);

    // Writes an entry without commands. For a checkpoint that takes effect, it completes when the snapshot is stored.
    private Task<bool> WriteControlEntryAsync(long previousCheckpointOrMarker, CancellationToken cancellationToken)
    {
        PendingObjectCall<TState, bool> call = new(null, static (_, _) => true, host.WaiterTaskOptions) { Revision = previousCheckpointOrMarker };
        call.RegisterCancellation(cancellationToken);
        sender.EnqueueCall(call);
        return call.Task;
    }

    /// <summary>Whether any command is newer than the current snapshot. Thread-safe.</summary>
    public bool HasCommandsSinceSnapshot => _schedule.LastCommandRevision > (LatestSnapshotHeader?.CheckpointRevision ?? 0);

    /// <summary>Called after the state was loaded from a snapshot or newly created.</summary>
    public void OnLoaded(ObjectSnapshotHeader? header)
    {
        if (_mismatchedCheckpoint is { } localCheckpoint && localCheckpoint.Revision == header?.CheckpointRevision
            && localCheckpoint.FindDifference(state.Value) is { } difference)
            ReportDivergence(header, difference);
        _pendingCheckpoints.Clear();
        _divergenceDetector.Reset();
        _schedule.Reset(header?.CheckpointRevision ?? 0);
        (_mismatchedCheckpoint, LatestSnapshotHeader, LastCheckpointRevision) = (null, header, header?.CheckpointRevision ?? 0);
        _orphanChunkCheck = _reader.ReadOrphanChunkRevision() is > 0 and var newestChunkRevision
            ? (host.Node.Time.GetTimestamp(), newestChunkRevision)
            : null;
        if (header is not null)
            _schedule.OnSnapshot(header);
    }

    public void OnCommandEntry(KeyValue entry, bool isLocal)
    {
        _hasLocalCommandSinceCheckpoint |= isLocal;
        if (_hasLocalCommandSinceCheckpoint)
            _writer.RecordStoreSizeAtFirstUse();
        _schedule.OnCommandEntry(entry);
        _replicaSelector.OnCommandEntry(entry.ModRevision, keyLayout.ParseEntryId(entry.Key.Span));
        _divergenceDetector.OnCommandEntry(entry.ModRevision);
    }

    public void OnRollback(long replayedBytes) => _schedule.OnRollback(replayedBytes);

    /// <summary>Called when any replica has stored a snapshot.</summary>
    /// <returns>True if the snapshot may differ from this replica's state at that checkpoint. The replica must then load the snapshot.</returns>
    public bool OnSnapshotStored(ObjectSnapshotHeader header)
    {
        if (header.CheckpointRevision == LatestSnapshotHeader?.CheckpointRevision)
            return false;
        CheckpointStateHash? localCheckpoint = _pendingCheckpoints.Find(checkpoint => checkpoint.Revision == header.CheckpointRevision);
        _pendingCheckpoints.RemoveAll(checkpoint => checkpoint.Revision <= header.CheckpointRevision);
        _schedule.OnSnapshot(header);
        SnapshotStoredAt = host.Node.Time.GetTimestamp();
        warnings.Set(ObjectWarningKind.NoSpace, null);
        if (localCheckpoint is null || !localCheckpoint.Hash.Span.SequenceEqual(header.StateHash.Span))
        {
            _mismatchedCheckpoint = localCheckpoint;
            return true;
        }
        // The snapshot matches this build's own bytes, so it has no values that this build would drop.
        state.UnknownPropertyPaths.Clear();
        _divergenceDetector.OnStatesEqual(header.CheckpointRevision);
        LatestSnapshotHeader = header;
        return false;
    }

    /// <summary>Applies a checkpoint. The replica that wrote it stores the snapshot.</summary>
    /// <param name="entry">The checkpoint.</param>
    /// <param name="entryCount">The number of entries so far, including this one.</param>
    /// <param name="call">The checkpoint's call, if this replica wrote it.</param>
    /// <param name="isLoading">Whether the replica is replaying the log. State comparisons are skipped then, because they are in the past.</param>
    /// <returns>
    /// The action that finishes the call once the earlier outcomes are recorded. It receives the revision that the replica has reached.
    /// </returns>
    public Action<long>? ApplyControlEntry(ObjectLogEntry entry, long entryCount, PendingObjectCall<TState>? call, bool isLoading)
    {
        KeyValue pair = entry.StoredPair!;
        if (entry.PreviousCheckpointRevision == ObjectLogEntry.SnapshotRequestMarker)
            ApplySnapshotRequest(isLocal: call is not null);
        else if (entry.PreviousCheckpointRevision <= ObjectLogEntry.HashRequestMarker && !isLoading)
            _divergenceDetector.ApplyHashEntry(entry, () => state.Serialize(state.Value));
        if (entry.PreviousCheckpointRevision != ObjectLogEntry.UnconditionalCheckpointMarker
            && entry.PreviousCheckpointRevision != LastCheckpointRevision)
            return call is null ? null : _ => call.Complete();
        if (LastCheckpointRevision == (LatestSnapshotHeader?.CheckpointRevision ?? 0))
            Volatile.Write(ref _oldestPendingCheckpointAt, host.Node.Time.GetTimestamp());
        (LastCheckpointRevision, _hasLocalCommandSinceCheckpoint, _divergenceDetector.HasMismatch) = (pair.ModRevision, false, false);
        _schedule.OnCheckpoint();
        _orphanChunkCheck ??= (host.Node.Time.GetTimestamp(), 0);
        if (state.TrySerializeAndReload(checksDeterminism: call is not null, out Exception? failure) is not var (serializedState, findDifference))
        {
            string warning =
                $"The state of the object '{keyLayout.ObjectName}' cannot be serialized, so no snapshot is stored and its commands accumulate: "
                + $"{failure!.Message}";
            warnings.Set(ObjectWarningKind.Serialization, warning, failure);
            return call is null ? null : _ => call.CompleteWith(new InvalidOperationException(warning, failure));
        }
        warnings.Set(ObjectWarningKind.Serialization, null);
        _checkpointBytes = serializedState.Length;
        _pendingCheckpoints.Add(new CheckpointStateHash(pair.ModRevision, serializedState.Hash, findDifference));
        _pendingCheckpoints.RemoveRange(0, Math.Max(0, _pendingCheckpoints.Count - PendingCheckpointsMax));
        if (call is null)
        {
            long entryId = keyLayout.ParseEntryId(pair.Key.Span);
            if (entry.PreviousCheckpointRevision == ObjectLogEntry.UnconditionalCheckpointMarker
                && roster.CurrentView.Peers.Any(peer => peer.LacksLocalProperty && peer.Declaration.HasSentEntry(entryId)))
                _schedule.RequestSnapshot();
            return null;
        }
        // The checkpoint was already in flight when the replica began to wait for a confirmation of its replay.
        if (ReplayVerifier.AwaitedSnapshotRevision > 0)
            return _ => call.CompleteWith(AbandonedError("this replica is waiting for another replica's state"));
        if (FindDataLossReason() is { } dataLossReason)
        {
            return roster.FindPeerWithExtraProperty() is null
                ? _ => call.CompleteWith(new InvalidOperationException(dataLossReason))
                : _ => _callsAwaitingPeerSnapshot[call] = (pair.ModRevision, dataLossReason);
        }
        ObjectSnapshotHeader header =
            new()
            {
                CheckpointRevision = pair.ModRevision,
                EntryCount = entryCount,
                StateLength = serializedState.Length,
                StateHash = serializedState.Hash,
                StateVersion = state.Version,
            };
        long knownSnapshotRevision = LatestSnapshotHeader?.CheckpointRevision ?? 0;
        return appliedRevision => _ = StoreSnapshotAsync(
            pair, header, serializedState, appliedRevision, currentHeader => ThrowIfCommitMayLoseData(currentHeader, knownSnapshotRevision), call);
    }

    /// <summary>Writes a checkpoint, or deletes old entries and chunks, if that is due.</summary>
    public void StartDueWork()
    {
        _replicaSelector.OnSnapshot(LatestSnapshotHeader?.CheckpointRevision ?? 0);
        bool isLeader = host.Node.Status.Raft.Role == Role.Leader;
        bool isSnapshotDue = (_hasLocalCommandSinceCheckpoint && _schedule.IsLogLongEnoughToSnapshot(host.BytesUntilQuota))
            || _schedule.TimeUntilSnapshot(isLeader) <= TimeSpan.Zero
            || (!warnings.BlocksSnapshots && (_divergenceDetector.HasMismatch || IsSnapshotAwaited(roster.CurrentView.LatestPeerStallRevision)))
            || (HasCommandsSinceSnapshot && LastCheckpointRevision < host.GetPendingErasureRevision());
        string? dataLossReason = isSnapshotDue || state.UnknownPropertyPaths.Count > 0 || warnings.Has(ObjectWarningKind.UnknownProperties)
            ? FindDataLossReason()
            : null;
        // No warning is needed while a reachable replica with a fuller schema takes the snapshots.
        bool canAnyReplicaStoreFullState = dataLossReason is null
            || (roster.FindPeerWithExtraProperty() is { LacksLocalProperty: false } peer && !roster.IsUnreachable(peer.Declaration.MemberId));
        warnings.Set(ObjectWarningKind.UnknownProperties, canAnyReplicaStoreFullState ? null : dataLossReason);
        if (isSnapshotDue && (dataLossReason is null || (canAnyReplicaStoreFullState && _divergenceDetector.HasMismatch))
            && _storeSnapshotJob.CanStart)
            _storeSnapshotJob.Start(
                () => SnapshotAsync(dataLossReason is null ? LastCheckpointRevision : ObjectLogEntry.UnconditionalCheckpointMarker, default));
        if (TimeUntilStateComparison <= (isLeader ? TimeSpan.Zero : -SnapshotSchedule.FollowerExtraDelay) && _compareStatesJob.CanStart)
            _compareStatesJob.Start(CompareStatesAsync);
        if (_deleteOldDataJob.CanStart
            && _schedule.TakeDueTruncationRevision(isLeader, host.GetPendingErasureRevision() > 0) is > 0 and var truncationRevision)
            _deleteOldDataJob.Start(() => _writer.TruncateLogAsync(truncationRevision));
        if (_deleteOldDataJob.CanStart && _orphanChunkCheck is var (checkStartedAt, newestChunkRevision)
            && host.Node.Time.GetElapsedTime(checkStartedAt) >= host.RequestTimeout)
            DeleteOrphanChunks(newestChunkRevision);
        if (!_callsAwaitingPeerSnapshot.IsEmpty)
            CompleteDelegatedCalls(null);
    }

    /// <summary>Completes the calls that wait for another replica's snapshot, once it is stored or they have timed out. Thread-safe.</summary>
    /// <param name="reason">If not null, all remaining calls fail with this error.</param>
    public void CompleteDelegatedCalls(RaftKvException? reason)
    {
        foreach ((PendingObjectCall<TState> call, (long revision, string dataLossReason)) in _callsAwaitingPeerSnapshot.OrderBy(
            static waiting => waiting.Value.Revision))
        {
            bool isStored = LatestSnapshotHeader?.CheckpointRevision >= revision;
            bool isFinished = reason is not null || isStored || host.Node.Time.GetElapsedTime(call.StartedAt) > host.RequestTimeout;
            if (isFinished && _callsAwaitingPeerSnapshot.TryRemove(call, out _))
                call.CompleteWith(isStored ? null : reason ?? (Exception)new InvalidOperationException(dataLossReason));
        }
    }

    private void ApplySnapshotRequest(bool isLocal)
    {
        if (isLocal)
            Volatile.Write(ref _snapshotRequestedForRevision, _schedule.LastCommandRevision);
        else if (_schedule.LastCommandRevision > LastCheckpointRevision && !warnings.BlocksSnapshots && !_replicaSelector.PrefersOtherReplica)
            _schedule.RequestSnapshot();
    }

    // Whether a stalled replica still needs a snapshot. A checkpoint is not enough, because its writer may be slow or have stopped.
    private bool IsSnapshotAwaited(long stalledAtRevision) =>
        stalledAtRevision > (LatestSnapshotHeader?.CheckpointRevision ?? 0) && stalledAtRevision <= _schedule.LastCommandRevision
            && stalledAtRevision > (_reader.ReadSnapshotHeader()?.CheckpointRevision ?? 0);

    private async Task CompareStatesAsync()
    {
        await WriteControlEntryAsync(ObjectLogEntry.HashRequestMarker, default).InPlace();
        if (_divergenceDetector.LocalStateHash is { } hash)
            await WriteControlEntryAsync(hash, default).InPlace();
    }

    // If no chunk was added for a whole request timeout, the writer is assumed to have stopped.
    private void DeleteOrphanChunks(long previousChunkRevision)
    {
        long newestChunkRevision = _reader.ReadOrphanChunkRevision();
        _orphanChunkCheck = newestChunkRevision == 0 ? null : (host.Node.Time.GetTimestamp(), newestChunkRevision);
        if (newestChunkRevision > 0 && newestChunkRevision == previousChunkRevision)
            _deleteOldDataJob.Start(() => _writer.DeleteOrphanChunksAsync(0, newestChunkRevision));
    }

    // Returns why a snapshot by this build would lose data, or null if it would not.
    private string? FindDataLossReason() => state.UnknownPropertyPaths.Count > 0
        ? $"The stored state of the object '{keyLayout.ObjectName}' has values for {string.Join(", ", state.UnknownPropertyPaths)}, "
            + $"which this build does not have. To preserve those values, this replica stores no snapshot, so commands accumulate. "
            + "Deploy a build with those properties, and clear them in a migration before you remove them."
        : roster.FindPeerWithExtraProperty() is { } peer
            ? $"This replica stores no snapshot of the object '{keyLayout.ObjectName}', "
                + $"because the replica on member {peer.Declaration.MemberId} has {peer.PeerOnlyPropertyPath} and this build does not. "
                + "Finish the rollout, or remove that member if it is gone."
            : null;

    // Called on any thread, just before the snapshot is committed. Throws if the snapshot could now lose another build's data.
    private void ThrowIfCommitMayLoseData(ObjectSnapshotHeader? currentHeader, long knownSnapshotRevision)
    {
        ObjectSchema? storedSchema = roster.Refresh().StoredSchema;
        if (roster.FindPeerWithExtraProperty() is not null
            || ((currentHeader?.CheckpointRevision ?? 0) != knownSnapshotRevision && codec.Schema is { } localSchema
                && storedSchema?.FindPropertyUnknownTo(localSchema) is not null))
        {
            throw AbandonedError("another build changed the object meanwhile");
        }
    }

    private RaftKvException AbandonedError(string reason) =>
        new($"The snapshot of the object '{keyLayout.ObjectName}' was abandoned, because {reason}; try again.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.Busy,
        };

    private async Task StoreSnapshotAsync(
        KeyValue checkpoint, ObjectSnapshotHeader header, SerializedState serializedState, long appliedRevision,
        Action<ObjectSnapshotHeader?> validate,
        PendingObjectCall<TState> call)
    {
        try
        {
            if (!_writer.HasRoomFor(serializedState))
                (header, serializedState) = (header with { IsCompressed = true }, await CompressAsync(serializedState).InPlace());
            await _writer.WriteAsync(checkpoint, header, serializedState, appliedRevision, validate).InPlace();
        }
        catch (Exception failure)
        {
            call.Failure = failure;
        }
        call.Complete();
    }

    // Only a snapshot that does not fit is compressed, because that costs time and a second copy of the state.
    private async Task<SerializedState> CompressAsync(SerializedState serializedState)
    {
        await new ReadThreadAwaitable(host.Node, default);
        if (serializedState.Compress() is var compressedState && _writer.HasRoomFor(compressedState))
            return compressedState;
        string warning =
            $"The store has no room for a snapshot of the object '{keyLayout.ObjectName}' ({serializedState.Length} bytes), "
            + "so its commands are kept. Raise StoreBytesMax, or delete other keys and compact.";
        warnings.Set(ObjectWarningKind.NoSpace, warning);
        throw new RaftKvException(warning, WriteOutcome.NotApplied) { Error = RaftKvError.NoSpace };
    }

    private void ReportDivergence(ObjectSnapshotHeader header, StateDifference difference)
    {
        // Until this replica is declared as running, it serves no calls, and an older build may legitimately reset properties that it lacks.
        if (roster.CurrentView.LocalDeclaration is { StalledAtRevision: 0 } localDeclaration
            && localDeclaration.StoredAtRevision <= header.StoredAtRevision)
            warnings.ReportDivergence($"another replica had a different state at revision {header.CheckpointRevision}, in {difference.Path}, "
                + "and this replica has adopted that state");
        else if (ReplayVerifier.ExpectsEqualState)
            warnings.ReportDivergence(
                $"replaying the stored commands changed {difference.Path}, so this replica has adopted a running replica's state");
    }

    private sealed record CheckpointStateHash(long Revision, ReadOnlyMemory<byte> Hash, Func<TState, StateDifference?> FindDifference);
}

using System.Collections.Concurrent;
using RaftKv.Calls;
using RaftKv.Raft;

namespace RaftKv.Objects;

/// <summary>Takes a replica's snapshots, checks those of other replicas, and deletes the entries that they replace. Not thread-safe.</summary>
internal sealed class ObjectSnapshots<TState>(
    ObjectHost host, ObjectKeys keys, ObjectCodec<TState> codec, ObjectState<TState> state, ReplicaRoster roster, CommandSender<TState> sender,
    ObjectWarnings warnings, Action wake)
    where TState : class, new()
{
    private const int CheckpointsMax = 4;

    private readonly ObjectReader _reader = new(host.Reader, keys);
    private readonly SnapshotWriter _writer = new(host, keys);
    private readonly SnapshotSchedule _schedule = new(host.Node.Time, host.RequestTimeout);
    private readonly BackgroundJob _storeJob = new(host, keys.Name, "store a snapshot", TimeSpan.FromSeconds(1), wake);
    private readonly BackgroundJob _compareJob = new(host, keys.Name, "compare the states of its replicas", TimeSpan.FromSeconds(5));
    private readonly StateComparison _comparison = new(host.Node.Time);
    private readonly SnapshotPreference _preference = new(host, roster);
    private readonly BackgroundJob _deleteJob = new(host, keys.Name, "delete old commands or chunks", TimeSpan.Zero);

    // This replica's state hashes at the checkpoints whose snapshots are not stored yet.
    private readonly List<Checkpoint> _checkpoints = [];

    // Snapshot calls that wait for another replica to store the snapshot, because this build would drop some of the state's data.
    private readonly ConcurrentDictionary<ObjectCall<TState>, (long Revision, string Reason)> _delegated = new();
    private Checkpoint? _replacedCheckpoint;
    private bool _hasSent;
    private long _checkpointBytes;

    // When the replica applied the first checkpoint after the newest snapshot.
    private long _unstoredSince;

    // The revision of the last command before this replica's last request for a snapshot.
    private long _requestedRevision;

    // When the last check for chunks of failed snapshots ran, and the revision of the newest such chunk then. Null if no check is pending.
    private (long Since, long Newest)? _orphanCheck;

    public ReplayConfirmation Replay { get; } = new(host, roster);

    /// <summary>The newest snapshot that this replica has seen.</summary>
    public SnapshotHeader? Header { get; private set; }

    /// <summary>The revision of the last checkpoint that took effect.</summary>
    public long LastCheckpoint { get; private set; }

    /// <summary>When this replica saw the newest snapshot being stored. Null if it has only loaded snapshots.</summary>
    public long? StoredAt { get; private set; }

    /// <summary>How long <see cref="Maintain"/> has nothing to do, unless the object's keys change.</summary>
    public TimeSpan IdleFor => _storeJob.IsRunning || _deleteJob.IsRunning || _schedule.HasTruncations || !_delegated.IsEmpty
        || _orphanCheck is not null
        ? TimeSpan.Zero
        : TimeSpan.FromTicks(Math.Min(_schedule.TimeUntilSnapshot(isLeader: true).Ticks, UntilComparison.Ticks));

    // A comparison is useful only if there are other replicas, and this one can store the resulting snapshot.
    private TimeSpan UntilComparison => roster.Current.Others.Length == 0 || warnings.BlocksSnapshots ? TimeSpan.MaxValue : _comparison.TimeUntilDue;

    // Whether any replica is likely to be able to store this state.
    private bool IsStorable => !warnings.Has(WarningKind.Serialization) && host.FreeBytes > (Header?.Length ?? 0)
        && (state.DroppedPaths.Count == 0 || roster.Current.Others.Any(static other => other.ExtraProperty is not null));

    // Whether a checkpoint has produced no snapshot for a long time. The preferred replica may be unable to store one.
    private bool HasFailedCheckpoint =>
        LastCheckpoint > (Header?.Revision ?? 0) && host.Node.Time.GetElapsedTime(Volatile.Read(ref _unstoredSince)) > host.RequestTimeout;

    /// <summary>Completes when a snapshot is stored, by the preferred replica or else by this one. Thread-safe.</summary>
    /// <param name="previousCheckpoint">See <see cref="ObjectEntry.PreviousCheckpoint"/>.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task SnapshotAsync(long previousCheckpoint, CancellationToken cancellationToken)
    {
        // An automatic snapshot starts from a current state. For a call, the request's entry first brings this replica up to date.
        if (!HasFailedCheckpoint && !warnings.BlocksSnapshots
            && (previousCheckpoint == ObjectEntry.AnyCheckpoint ? _preference.HasCandidates : _preference.PrefersOther))
        {
            await WriteAsync(ObjectEntry.SnapshotRequest, cancellationToken).InPlace();
            if (HasNewCommands && _preference.PrefersOther
                && await _preference.WaitForSnapshotAsync(Volatile.Read(ref _requestedRevision), cancellationToken).InPlace())
            {
                return;
            }
        }
        await WriteAsync(previousCheckpoint, cancellationToken).InPlace();
    }

    /// <summary>Completes when a snapshot includes all commands so far. Thread-safe.</summary>
    /// <remarks>Replicas that stop together share one snapshot. Otherwise the slowest would still be writing when the quorum ends.</remarks>
    public async Task SnapshotAllCommandsAsync(CancellationToken cancellationToken)
    {
        await WriteAsync(ObjectEntry.SnapshotRequest, cancellationToken).InPlace();
        (long command, long checkpoint) = (Volatile.Read(ref _requestedRevision), LastCheckpoint);
        if (HasFailedCheckpoint || (command > checkpoint && !_preference.PrefersOther && roster.FindWithExtraProperty() is null))
            await WriteAsync(checkpoint, cancellationToken).InPlace();
        if (!await _preference.WaitForSnapshotAsync(command, cancellationToken).InPlace())
            await WriteAsync(ObjectEntry.AnyCheckpoint, cancellationToken).InPlace();
    }

    /// <inheritdoc cref="ReplayConfirmation.Advance"/>
    public bool ConfirmReplay(long applied) => Replay.Advance(
        applied, _schedule.LastCommand, Header?.Revision ?? 0, !IsStorable ? null : LastCheckpoint > Replay.AwaitedRevision ? _checkpointBytes : 0);

    // Writes an entry without commands. For a checkpoint that takes effect, it completes when the snapshot is stored.
    private Task<bool> WriteAsync(long previousCheckpoint, CancellationToken cancellationToken)
    {
        ObjectCall<TState, bool> call = new(null, static (_, _) => true, host.WaiterOptions) { Revision = previousCheckpoint };
        call.RegisterCancellation(cancellationToken);
        sender.Add(call);
        return call.Task;
    }

    /// <summary>Whether any command is newer than the current snapshot. Thread-safe.</summary>
    public bool HasNewCommands => _schedule.LastCommand > (Header?.Revision ?? 0);

    /// <summary>Called after the state was loaded from a snapshot or newly created.</summary>
    public void OnLoaded(SnapshotHeader? header)
    {
        if (_replacedCheckpoint is { } local && local.Revision == header?.Revision && local.Compare(state.Value) is { } difference)
            ReportDivergence(header, difference);
        _checkpoints.Clear();
        _comparison.Reset();
        _schedule.Reset(header?.Revision ?? 0);
        (_replacedCheckpoint, Header, LastCheckpoint) = (null, header, header?.Revision ?? 0);
        _orphanCheck = _reader.ReadOrphanChunkRevision() is > 0 and var newest ? (host.Node.Time.GetTimestamp(), newest) : null;
        if (header is not null)
            _schedule.OnSnapshot(header);
    }

    public void OnCommands(KeyValue entry, bool isLocal)
    {
        _hasSent |= isLocal;
        if (_hasSent)
            _writer.OnLocalEntry();
        _schedule.OnCommands(entry);
        _preference.OnCommands(entry.ModRevision, keys.IdOf(entry.Key.Span));
        _comparison.OnCommands(entry.ModRevision);
    }

    public void OnRollback(long replayedBytes) => _schedule.OnRollback(replayedBytes);

    /// <summary>Called when any replica has stored a snapshot.</summary>
    /// <returns>True if the snapshot may differ from this replica's state at that checkpoint. The replica must then load the snapshot.</returns>
    public bool OnStored(SnapshotHeader header)
    {
        if (header.Revision == Header?.Revision)
            return false;
        Checkpoint? local = _checkpoints.Find(checkpoint => checkpoint.Revision == header.Revision);
        _checkpoints.RemoveAll(checkpoint => checkpoint.Revision <= header.Revision);
        _schedule.OnSnapshot(header);
        StoredAt = host.Node.Time.GetTimestamp();
        warnings.Set(WarningKind.Space, null);
        if (local is null || !local.Hash.Span.SequenceEqual(header.Hash.Span))
        {
            _replacedCheckpoint = local;
            return true;
        }
        // The snapshot matches this build's own bytes, so it has no values that this build would drop.
        state.DroppedPaths.Clear();
        _comparison.OnStatesEqual(header.Revision);
        Header = header;
        return false;
    }

    /// <summary>Applies a checkpoint. The replica that wrote it stores the snapshot.</summary>
    /// <param name="entry">The checkpoint.</param>
    /// <param name="count">The number of entries so far, including this one.</param>
    /// <param name="call">The checkpoint's call, if this replica wrote it.</param>
    /// <param name="isLoading">Whether the replica is replaying the log. State comparisons are skipped then, because they are in the past.</param>
    /// <returns>
    /// The action that finishes the call once the earlier outcomes are recorded. It receives the revision that the replica has reached.
    /// </returns>
    public Action<long>? Apply(ObjectEntry entry, long count, ObjectCall<TState>? call, bool isLoading)
    {
        KeyValue pair = entry.Source!;
        if (entry.PreviousCheckpoint == ObjectEntry.SnapshotRequest)
            ApplyRequest(isLocal: call is not null);
        else if (entry.PreviousCheckpoint <= ObjectEntry.HashRequest && !isLoading)
            _comparison.Apply(entry, () => codec.WriteState(state.Value));
        if (entry.PreviousCheckpoint != ObjectEntry.AnyCheckpoint && entry.PreviousCheckpoint != LastCheckpoint)
            return call is null ? null : _ => call.Complete();
        if (LastCheckpoint == (Header?.Revision ?? 0))
            Volatile.Write(ref _unstoredSince, host.Node.Time.GetTimestamp());
        (LastCheckpoint, _hasSent, _comparison.HasMismatch) = (pair.ModRevision, false, false);
        _schedule.OnCheckpoint();
        _orphanCheck ??= (host.Node.Time.GetTimestamp(), 0);
        if (state.TryRebase(checksDeterminism: call is not null, out Exception? failure) is not var (bytes, compare))
        {
            string warning = $"The state of the object '{keys.Name}' cannot be serialized, so no snapshot is stored and its commands accumulate: "
                + $"{failure!.Message}";
            warnings.Set(WarningKind.Serialization, warning, failure);
            return call is null ? null : _ => call.CompleteWith(new InvalidOperationException(warning, failure));
        }
        warnings.Set(WarningKind.Serialization, null);
        _checkpointBytes = bytes.Length;
        _checkpoints.Add(new Checkpoint(pair.ModRevision, bytes.Hash, compare));
        _checkpoints.RemoveRange(0, Math.Max(0, _checkpoints.Count - CheckpointsMax));
        if (call is null)
        {
            long id = keys.IdOf(pair.Key.Span);
            if (entry.PreviousCheckpoint == ObjectEntry.AnyCheckpoint
                && roster.Current.Others.Any(other => other.LacksProperty && other.Declared.HasSent(id)))
                _schedule.Request();
            return null;
        }
        // The checkpoint was already in flight when the replica began to wait for a confirmation of its replay.
        if (Replay.AwaitedRevision > 0)
            return _ => call.CompleteWith(AbandonedError("this replica is waiting for another replica's state"));
        if (FindDataLoss() is { } loss)
        {
            return roster.FindWithExtraProperty() is null
                ? _ => call.CompleteWith(new InvalidOperationException(loss))
                : _ => _delegated[call] = (pair.ModRevision, loss);
        }
        SnapshotHeader header =
            new() { Revision = pair.ModRevision, Count = count, Length = bytes.Length, Hash = bytes.Hash, Version = state.Version };
        long knownRevision = Header?.Revision ?? 0;
        return applied => _ = StoreAsync(pair, header, bytes, applied, current => CheckBeforeCommit(current, knownRevision), call);
    }

    /// <summary>Writes a checkpoint, or deletes old entries and chunks, if that is due.</summary>
    public void Maintain()
    {
        _preference.OnSnapshot(Header?.Revision ?? 0);
        bool isLeader = host.Node.Status.Raft.Role == Role.Leader;
        bool isDue = (_hasSent && _schedule.IsLogLong(host.FreeBytes)) || _schedule.TimeUntilSnapshot(isLeader) <= TimeSpan.Zero
            || (!warnings.BlocksSnapshots && (_comparison.HasMismatch || IsAwaited(roster.Current.StalledAt)))
            || (HasNewCommands && LastCheckpoint < host.ErasureRequested());
        string? loss = isDue || state.DroppedPaths.Count > 0 || warnings.Has(WarningKind.Dropped) ? FindDataLoss() : null;
        // No warning is needed while a reachable replica with a fuller schema takes the snapshots.
        bool isCovered = loss is null
            || (roster.FindWithExtraProperty() is { LacksProperty: false } other && !roster.IsUnreachable(other.Declared.Member));
        warnings.Set(WarningKind.Dropped, isCovered ? null : loss);
        if (isDue && (loss is null || (isCovered && _comparison.HasMismatch)) && _storeJob.IsReady)
            _storeJob.Start(() => SnapshotAsync(loss is null ? LastCheckpoint : ObjectEntry.AnyCheckpoint, default));
        if (UntilComparison <= (isLeader ? TimeSpan.Zero : -SnapshotSchedule.FollowerDelay) && _compareJob.IsReady)
            _compareJob.Start(CompareAsync);
        if (_deleteJob.IsReady && _schedule.TakeTruncation(isLeader, host.ErasureRequested() > 0) is > 0 and var revision)
            _deleteJob.Start(() => _writer.TruncateAsync(revision));
        if (_deleteJob.IsReady && _orphanCheck is var (since, newest) && host.Node.Time.GetElapsedTime(since) >= host.RequestTimeout)
            DeleteOrphanChunks(newest);
        if (!_delegated.IsEmpty)
            CompleteDelegated(null);
    }

    /// <summary>Completes the calls that wait for another replica's snapshot, once it is stored or they have timed out. Thread-safe.</summary>
    /// <param name="reason">If not null, all remaining calls fail with this error.</param>
    public void CompleteDelegated(RaftKvException? reason)
    {
        foreach ((ObjectCall<TState> call, (long revision, string loss)) in _delegated.OrderBy(static waiting => waiting.Value.Revision))
        {
            bool isStored = Header?.Revision >= revision;
            bool isFinished = reason is not null || isStored || host.Node.Time.GetElapsedTime(call.StartedAt) > host.RequestTimeout;
            if (isFinished && _delegated.TryRemove(call, out _))
                call.CompleteWith(isStored ? null : reason ?? (Exception)new InvalidOperationException(loss));
        }
    }

    private void ApplyRequest(bool isLocal)
    {
        if (isLocal)
            Volatile.Write(ref _requestedRevision, _schedule.LastCommand);
        else if (_schedule.LastCommand > LastCheckpoint && !warnings.BlocksSnapshots && !_preference.PrefersOther)
            _schedule.Request();
    }

    // Whether a stalled replica still needs a snapshot. A checkpoint is not enough, because its writer may be slow or have stopped.
    private bool IsAwaited(long stalledAt) =>
        stalledAt > (Header?.Revision ?? 0) && stalledAt <= _schedule.LastCommand && stalledAt > (_reader.ReadHeader()?.Revision ?? 0);

    private async Task CompareAsync()
    {
        await WriteAsync(ObjectEntry.HashRequest, default).InPlace();
        if (_comparison.Hash is { } hash)
            await WriteAsync(hash, default).InPlace();
    }

    // If no chunk was added for a whole request timeout, the writer is assumed to have stopped.
    private void DeleteOrphanChunks(long previousNewest)
    {
        long newest = _reader.ReadOrphanChunkRevision();
        _orphanCheck = newest == 0 ? null : (host.Node.Time.GetTimestamp(), newest);
        if (newest > 0 && newest == previousNewest)
            _deleteJob.Start(() => _writer.DeleteOrphanChunksAsync(0, newest));
    }

    // Returns why a snapshot by this build would lose data, or null if it would not.
    private string? FindDataLoss() => state.DroppedPaths.Count > 0
        ? $"The stored state of the object '{keys.Name}' has values for {string.Join(", ", state.DroppedPaths)}, which this build does not have. To "
            + "preserve those values, this replica stores no snapshot, so commands accumulate. Deploy a build with those properties, and clear them "
            + "in a migration before you remove them."
        : roster.FindWithExtraProperty() is { } other
            ? $"This replica stores no snapshot of the object '{keys.Name}', because the replica on member {other.Declared.Member} has "
                + $"{other.ExtraProperty} and this build does not. Finish the rollout, or remove that member if it is gone."
            : null;

    // Called on any thread, just before the snapshot is committed. Throws if the snapshot could now lose another build's data.
    private void CheckBeforeCommit(SnapshotHeader? current, long knownRevision)
    {
        ObjectSchema? stored = roster.Refresh().StoredSchema;
        if (roster.FindWithExtraProperty() is not null
            || ((current?.Revision ?? 0) != knownRevision && codec.Schema is { } local && stored?.FindMemberUnknownTo(local) is not null))
        {
            throw AbandonedError("another build changed the object meanwhile");
        }
    }

    private RaftKvException AbandonedError(string reason) =>
        new($"The snapshot of the object '{keys.Name}' was abandoned, because {reason}; try again.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.Busy,
        };

    private async Task StoreAsync(
        KeyValue checkpoint, SnapshotHeader header, StateBytes bytes, long applied, Action<SnapshotHeader?> validate, ObjectCall<TState> call)
    {
        try
        {
            if (!_writer.HasRoomFor(bytes))
                (header, bytes) = (header with { IsCompressed = true }, await CompressAsync(bytes).InPlace());
            await _writer.WriteAsync(checkpoint, header, bytes, applied, validate).InPlace();
        }
        catch (Exception failure)
        {
            call.Failure = failure;
        }
        call.Complete();
    }

    // Compression is a last resort, because release 4ad1ca47 cannot read it. It is used only if every member responds to the probe, which that
    // release never does.
    private async Task<StateBytes> CompressAsync(StateBytes bytes)
    {
        bool isReadable = (await roster.VerifyAsync().InPlace()).Values.All(static response => response is not null);
        await new ReadThread(host.Node, default);
        if (isReadable && bytes.Compress() is var compressed && _writer.HasRoomFor(compressed))
            return compressed;
        string warning = $"The store has no room for a snapshot of the object '{keys.Name}' ({bytes.Length} bytes), so its commands are kept. "
            + "Raise StoreBytesMax, or delete other keys and compact.";
        warnings.Set(WarningKind.Space, warning);
        throw new RaftKvException(warning, WriteOutcome.NotApplied) { Error = RaftKvError.NoSpace };
    }

    private void ReportDivergence(SnapshotHeader header, StateDifference difference)
    {
        // Until this replica is declared as running, it serves no calls, and an older build may legitimately reset properties that it lacks.
        if (roster.Current.Local is { StalledAt: 0 } declared && declared.StoredAt <= header.StoredAt)
            warnings.ReportDivergence($"another replica had a different state at revision {header.Revision}, in {difference.Path}, "
                + "and this replica has adopted that state");
        else if (Replay.ExpectsEqualState)
            warnings.ReportDivergence(
                $"replaying the stored commands changed {difference.Path}, so this replica has adopted a running replica's state");
    }

    private sealed record Checkpoint(long Revision, ReadOnlyMemory<byte> Hash, Func<TState, StateDifference?> Compare);
}

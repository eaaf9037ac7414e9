using System.Collections.Concurrent;
using RaftKv.Calls;
using RaftKv.Raft;

namespace RaftKv.Objects;

/// <summary>Takes a replica's snapshots, checks those of other replicas, and deletes what they replace. For one thread at a time.</summary>
internal sealed class ObjectSnapshots<TState>(
    ObjectHost host, ObjectKeys keys, ObjectCodec<TState> codec, ObjectState<TState> state, ReplicaRoster roster, CommandSender<TState> sender,
    ObjectWarnings warnings, Action wake)
    where TState : class, new()
{
    private const int CheckpointsMax = 4;

    private readonly ObjectReader _reader = new(host.Reader, keys);
    private readonly SnapshotWriter _writer = new(host, keys);
    private readonly SnapshotSchedule _schedule = new(host.Node.Time, host.RequestTimeout);
    private readonly Chore _storing = new(host, keys.Name, "store a snapshot", TimeSpan.FromSeconds(1), wake);
    private readonly Chore _comparing = new(host, keys.Name, "compare the states of its replicas", TimeSpan.FromSeconds(5));
    private readonly StateComparison _comparison = new(host.Node.Time);
    private readonly Chore _deleting = new(host, keys.Name, "delete old commands or chunks", TimeSpan.Zero);

    // The state at the checkpoints whose snapshots have not been seen yet.
    private readonly List<Checkpoint> _checkpoints = [];

    // Callers whose snapshot a better informed replica stores.
    private readonly ConcurrentDictionary<ObjectCall<TState>, (long Revision, string Reason)> _delegated = new();
    private Checkpoint? _replaced;
    private bool _hasSent;

    // When to look for chunks of failed snapshots, and the newest such chunk at the last look.
    private (long Since, long Newest)? _strays;

    /// <summary>The newest snapshot that this replica has seen.</summary>
    public SnapshotHeader? Header { get; private set; }

    /// <summary>The revision of the last checkpoint that counted.</summary>
    public long LastCheckpoint { get; private set; }

    /// <summary>When it saw that snapshot being stored; null if it only loaded it.</summary>
    public long? StoredAt { get; private set; }

    /// <summary>How long <see cref="Maintain"/> has nothing to do, unless the object's keys change.</summary>
    public TimeSpan IdleFor => _storing.IsRunning || _deleting.IsRunning || _schedule.HasTruncations || !_delegated.IsEmpty || _strays is not null
        ? TimeSpan.Zero
        : TimeSpan.FromTicks(Math.Min(_schedule.UntilSnapshot(leads: true).Ticks, UntilComparison.Ticks));

    // A comparison can only lead to a snapshot.
    private TimeSpan UntilComparison => roster.Current.Others.Length == 0 || warnings.BlocksSnapshots ? TimeSpan.MaxValue : _comparison.UntilDue;

    /// <summary>Writes a checkpoint; completes when its snapshot is stored. From any thread.</summary>
    /// <param name="follows">See <see cref="ObjectEntry.Follows"/>.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public Task SnapshotAsync(long follows, CancellationToken cancellationToken)
    {
        ObjectCall<TState, bool> call = new(null, static (_, _) => true, host.Waiting) { Revision = follows };
        call.Observe(cancellationToken);
        sender.Add(call);
        return call.Task;
    }

    /// <summary>Whether a snapshot would include a command that the present one does not. From any thread.</summary>
    public bool HasNewCommands => _schedule.LastCommand > (Header?.Revision ?? 0);

    /// <summary>The state has been loaded from a snapshot, or is new.</summary>
    public void NoteLoaded(SnapshotHeader? header)
    {
        if (_replaced is { } own && own.Revision == header?.Revision && own.Compare(state.Value) is { } difference)
            Blame(header, difference);
        _checkpoints.Clear();
        _comparison.Reset();
        _schedule.Reset(header?.Revision ?? 0);
        (_replaced, Header, LastCheckpoint) = (null, header, header?.Revision ?? 0);
        _strays = _reader.ReadStrayChunks() is > 0 and var newest ? (host.Node.Time.GetTimestamp(), newest) : null;
        if (header is not null)
            _schedule.NoteSnapshot(header);
    }

    public void NoteCommands(KeyValue entry, bool isOwn)
    {
        _hasSent |= isOwn;
        if (_hasSent)
            _writer.NoteOwnEntry();
        _schedule.NoteCommands(entry);
        _comparison.NoteCommands(entry.ModRevision);
    }

    public void NoteRollback(long replayedBytes) => _schedule.NoteRollback(replayedBytes);

    /// <summary>A snapshot has been stored.</summary>
    /// <returns>Whether it may differ from this replica's state at its checkpoint. The replica must then load it.</returns>
    public bool NoteStored(SnapshotHeader header)
    {
        if (header.Revision == Header?.Revision)
            return false;
        Checkpoint? own = _checkpoints.Find(checkpoint => checkpoint.Revision == header.Revision);
        _checkpoints.RemoveAll(checkpoint => checkpoint.Revision <= header.Revision);
        _schedule.NoteSnapshot(header);
        StoredAt = host.Node.Time.GetTimestamp();
        warnings.Set(WarningKind.Space, null);
        if (own is null || !own.Hash.Span.SequenceEqual(header.Hash.Span))
        {
            _replaced = own;
            return true;
        }
        // Its bytes are this build's, so it holds nothing that this build does not know.
        state.Dropped.Clear();
        _comparison.NoteEqual(header.Revision);
        Header = header;
        return false;
    }

    /// <summary>Applies a checkpoint. The replica that wrote it stores the snapshot.</summary>
    /// <param name="entry">The checkpoint.</param>
    /// <param name="count">The number of entries so far, with this one.</param>
    /// <param name="call">Its call, if this replica wrote it.</param>
    /// <param name="isLoading">Whether the replica is replaying the log, in which comparisons are over.</param>
    /// <returns>What to do for the call once the earlier outcomes are in the store, given the revision that the replica has reached.</returns>
    public Action<long>? Apply(ObjectEntry entry, long count, ObjectCall<TState>? call, bool isLoading)
    {
        KeyValue pair = entry.Source!;
        if (entry.Follows <= ObjectEntry.HashRequest && !isLoading)
            _comparison.Apply(entry, () => codec.WriteState(state.Value));
        if (entry.Follows != ObjectEntry.AnyCheckpoint && entry.Follows != LastCheckpoint)
            return call is null ? null : _ => call.Complete();
        (LastCheckpoint, _hasSent, _comparison.Differs) = (pair.ModRevision, false, false);
        _schedule.NoteCheckpoint();
        _strays ??= (host.Node.Time.GetTimestamp(), 0);
        if (state.TryRebase(replays: call is not null, out Exception? failure) is not var (bytes, compare))
        {
            string warning = $"The state of the object '{keys.Name}' cannot be serialized, so all its commands are kept: {failure!.Message}";
            warnings.Set(WarningKind.Serialization, warning, failure);
            return call is null ? null : _ => call.End(new InvalidOperationException(warning, failure));
        }
        warnings.Set(WarningKind.Serialization, null);
        _checkpoints.Add(new Checkpoint(pair.ModRevision, bytes.Hash, compare));
        _checkpoints.RemoveRange(0, Math.Max(0, _checkpoints.Count - CheckpointsMax));
        if (call is null)
        {
            long id = keys.IdOf(pair.Key.Span);
            if (entry.Follows == ObjectEntry.AnyCheckpoint && roster.Current.Others.Any(other => other.LacksMember && other.Declared.HasSent(id)))
                _schedule.Request();
            return null;
        }
        if (FindLoss() is { } loss)
        {
            return roster.FindBetterInformed() is null
                ? _ => call.End(new InvalidOperationException(loss))
                : _ => _delegated[call] = (pair.ModRevision, loss);
        }
        SnapshotHeader header =
            new() { Revision = pair.ModRevision, Count = count, Length = bytes.Length, Hash = bytes.Hash, Version = state.Version };
        long known = Header?.Revision ?? 0;
        return applied => _ = StoreAsync(pair, header, bytes, applied, present => Approve(present, known), call);
    }

    /// <summary>Writes a checkpoint, or deletes old entries and chunks, if that is due.</summary>
    public void Maintain()
    {
        bool leads = host.Node.Status.Raft.Role == Role.Leader;
        bool isDue = (_hasSent && _schedule.IsLogLong(host.RoomBytes)) || _schedule.UntilSnapshot(leads) <= TimeSpan.Zero
            || (!warnings.BlocksSnapshots && (_comparison.Differs || IsAwaited(roster.Current.StalledAt)));
        string? loss = isDue || state.Dropped.Count > 0 || warnings.Has(WarningKind.Dropped) ? FindLoss() : null;
        // While the better informed replica runs, it takes the snapshots.
        bool isCovered = loss is null
            || (roster.FindBetterInformed() is { LacksMember: false } other && !roster.IsUnreachable(other.Declared.Member));
        warnings.Set(WarningKind.Dropped, isCovered ? null : loss);
        if (isDue && (loss is null || (isCovered && _comparison.Differs)) && _storing.IsReady)
            _storing.Start(() => SnapshotAsync(loss is null ? LastCheckpoint : ObjectEntry.AnyCheckpoint, default));
        if (UntilComparison <= (leads ? TimeSpan.Zero : -SnapshotSchedule.FollowerDelay) && _comparing.IsReady)
            _comparing.Start(CompareAsync);
        if (_deleting.IsReady && _schedule.TakeTruncation(leads) is > 0 and var revision)
            _deleting.Start(() => _writer.TruncateAsync(revision));
        if (_deleting.IsReady && _strays is var (since, newest) && host.Node.Time.GetElapsedTime(since) >= host.RequestTimeout)
            DeleteStrays(newest);
        if (!_delegated.IsEmpty)
            EndDelegated(null);
    }

    /// <summary>Ends the calls that wait for another replica's snapshot, if it is there or overdue. From any thread.</summary>
    /// <param name="reason">Ends all of them; null to end only those.</param>
    public void EndDelegated(RaftKvException? reason)
    {
        foreach ((ObjectCall<TState> call, (long revision, string loss)) in _delegated.OrderBy(static waiting => waiting.Value.Revision))
        {
            bool isStored = Header?.Revision >= revision;
            bool isOver = reason is not null || isStored || host.Node.Time.GetElapsedTime(call.Since) > host.RequestTimeout;
            if (isOver && _delegated.TryRemove(call, out _))
                call.End(isStored ? null : reason ?? (Exception)new InvalidOperationException(loss));
        }
    }

    // A checkpoint is not enough for a stalled replica, because its writer may be slow or gone.
    private bool IsAwaited(long stalledAt) =>
        stalledAt > (Header?.Revision ?? 0) && stalledAt <= _schedule.LastCommand && stalledAt > (_reader.ReadHeader()?.Revision ?? 0);

    private async Task CompareAsync()
    {
        await SnapshotAsync(ObjectEntry.HashRequest, default).InPlace();
        if (_comparison.Hash is { } hash)
            await SnapshotAsync(hash, default).InPlace();
    }

    // Chunks that have not grown for a whole request timeout have no writer any more.
    private void DeleteStrays(long before)
    {
        long newest = _reader.ReadStrayChunks();
        _strays = newest == 0 ? null : (host.Node.Time.GetTimestamp(), newest);
        if (newest > 0 && newest == before)
            _deleting.Start(() => _writer.DeleteStrayChunksAsync(0, newest));
    }

    // Why a snapshot of this build would lose data; null if it would not.
    private string? FindLoss() => state.Dropped.Count > 0
        ? $"The stored state of the object '{keys.Name}' has values for {string.Join(", ", state.Dropped)}, which this build does not have. They are "
            + "kept, so this replica stores no snapshot and all commands are kept too. Deploy a build with those properties, and clear them in a "
            + "migration before you remove them."
        : roster.FindBetterInformed() is { } other
            ? $"This replica stores no snapshot of the object '{keys.Name}', because the replica on member {other.Declared.Member} has "
                + $"{other.ExtraMember} and this build does not. Finish the rollout, or remove that member if it is gone."
            : null;

    // On any thread, right before the commit.
    private void Approve(SnapshotHeader? present, long known)
    {
        ObjectSchema? stored = roster.Refresh().Stored;
        if (roster.FindBetterInformed() is not null
            || ((present?.Revision ?? 0) != known && codec.Schema is { } own && stored?.FindMemberUnknownTo(own) is not null))
        {
            string message = $"The snapshot of the object '{keys.Name}' was given up, because another build changed the object meanwhile; try again.";
            throw new RaftKvException(message, WriteOutcome.NotApplied) { Error = RaftKvError.Busy };
        }
    }

    private async Task StoreAsync(
        KeyValue checkpoint, SnapshotHeader header, StateBytes bytes, long applied, Action<SnapshotHeader?> approve, ObjectCall<TState> call)
    {
        try
        {
            if (!_writer.HasRoomFor(bytes))
                (header, bytes) = (header with { IsCompressed = true }, await CompressAsync(bytes).InPlace());
            await _writer.WriteAsync(checkpoint, header, bytes, applied, approve).InPlace();
        }
        catch (Exception failure)
        {
            call.Failure = failure;
        }
        call.Complete();
    }

    // Release 4ad1ca47 cannot read a compressed snapshot, so it is the last resort, and only if every member responds.
    private async Task<StateBytes> CompressAsync(StateBytes bytes)
    {
        bool isReadable = (await roster.VerifyAsync().InPlace()).Values.All(static answer => answer is not null);
        await new ReadThread(host.Node, default);
        if (isReadable && bytes.Compress() is var packed && _writer.HasRoomFor(packed))
            return packed;
        string warning = $"The store has no room for a snapshot of the object '{keys.Name}' ({bytes.Length} bytes), so its commands are kept. "
            + "Raise StoreBytesMax, or delete other keys and compact.";
        warnings.Set(WarningKind.Space, warning);
        throw new RaftKvException(warning, WriteOutcome.NotApplied) { Error = RaftKvError.NoSpace };
    }

    private void Blame(SnapshotHeader header, StateDifference difference)
    {
        // Until it is declared as running, this replica answers nothing, and an older build may reset the properties that it counts in.
        if (roster.Current.Own is { StalledAt: 0 } declared && declared.StoredAt <= header.StoredAt)
            warnings.Diverge($"another replica had another state at revision {header.Revision}, in {difference.Path}, which this one has taken over");
    }

    private sealed record Checkpoint(long Revision, ReadOnlyMemory<byte> Hash, Func<TState, StateDifference?> Compare);
}

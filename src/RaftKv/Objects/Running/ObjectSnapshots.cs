using System.Collections.Concurrent;
using RaftKv.Calls;
using RaftKv.Raft;

namespace RaftKv.Objects;

/// <summary>Takes a replica's snapshots, checks those of other replicas, and deletes what they replace. For one thread at a time.</summary>
internal sealed class ObjectSnapshots<TState>(
    ObjectHost host, ObjectKeys keys, ObjectCodec<TState> codec, ObjectState<TState> state, ReplicaRoster roster, CommandSender<TState> sender,
    ObjectWarnings warnings)
    where TState : class, new()
{
    private const int CheckpointsMax = 4;

    private readonly ObjectReader _reader = new(host.Reader, keys);
    private readonly SnapshotWriter _writer = new(host, keys);
    private readonly SnapshotSchedule _schedule = new(host.Node.Time, host.RequestTimeout);
    private readonly Chore _storing = new(host, keys.Name, "store a snapshot", TimeSpan.Zero);
    private readonly Chore _deleting = new(host, keys.Name, "delete old commands or chunks", TimeSpan.Zero);

    // The state at the checkpoints whose snapshots have not been seen yet.
    private readonly List<Checkpoint> _checkpoints = [];

    // Callers whose snapshot a better informed replica stores.
    private readonly ConcurrentDictionary<ObjectCall<TState>, (long Revision, string Reason)> _delegated = new();
    private Checkpoint? _replaced;
    private long _lastCheckpoint;
    private bool _hasSent;

    // When to look for chunks of failed snapshots, and the newest such chunk at the last look.
    private (long Since, long Newest)? _strays;

    /// <summary>The newest snapshot that this replica has seen.</summary>
    public SnapshotHeader? Header { get; private set; }

    /// <summary>When it saw that snapshot being stored; null if it only loaded it.</summary>
    public long? StoredAt { get; private set; }

    /// <summary>How long <see cref="Maintain"/> has nothing to do, unless the object's keys change.</summary>
    public TimeSpan IdleFor => _storing.IsRunning || _deleting.IsRunning || _schedule.HasTruncations || !_delegated.IsEmpty || _strays is not null
        ? TimeSpan.Zero
        : _schedule.UntilSnapshot(leads: true);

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
            Blame(own, header, difference);
        _checkpoints.Clear();
        _schedule.Reset(header?.Revision ?? 0);
        (_replaced, Header, _lastCheckpoint) = (null, header, header?.Revision ?? 0);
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
        Header = header;
        return false;
    }

    /// <summary>Applies a checkpoint. The replica that wrote it stores the snapshot.</summary>
    /// <param name="entry">The checkpoint.</param>
    /// <param name="count">The number of entries so far, with this one.</param>
    /// <param name="call">Its call, if this replica wrote it.</param>
    /// <param name="outcomes">Tells which commands the state leaves out.</param>
    /// <returns>What to do once the state is unlocked; null for nothing.</returns>
    public Action? Apply(ObjectEntry entry, long count, ObjectCall<TState>? call, CommandOutcomes outcomes)
    {
        KeyValue pair = entry.Source!;
        if (entry.Follows != ObjectEntry.AnyCheckpoint && entry.Follows != _lastCheckpoint)
            return call is null ? null : call.Complete;
        (_lastCheckpoint, _hasSent) = (pair.ModRevision, false);
        _schedule.NoteCheckpoint();
        _strays ??= (host.Node.Time.GetTimestamp(), 0);
        if (state.TryRebase(replays: call is not null, out Exception? failure) is not var (bytes, compare))
        {
            string warning = $"The state of the object '{keys.Name}' cannot be serialized, so all its commands are kept: {failure!.Message}";
            warnings.Set(WarningKind.Serialization, warning, failure);
            return call is null ? null : () => call.End(new InvalidOperationException(warning, failure));
        }
        warnings.Set(WarningKind.Serialization, null);
        bool isOwnBuild = keys.BuildOf(pair.Key.Span) == codec.Build;
        _checkpoints.Add(new Checkpoint(pair.ModRevision, bytes.Hash, compare, isOwnBuild));
        _checkpoints.RemoveRange(0, Math.Max(0, _checkpoints.Count - CheckpointsMax));
        if (call is null)
        {
            if (!isOwnBuild && entry.Follows == ObjectEntry.AnyCheckpoint && roster.Current.Others.Any(static other => other.LacksMember))
                _schedule.Request();
            return null;
        }
        if (FindLoss() is { } loss)
        {
            if (roster.FindBetterInformed() is null)
                return () => call.End(new InvalidOperationException(loss));
            _delegated[call] = (pair.ModRevision, loss);
            return null;
        }
        SnapshotHeader header =
            new() { Revision = pair.ModRevision, Count = count, Length = bytes.Length, Hash = bytes.Hash, Version = state.Version };
        (long known, HashSet<CommandPosition> leftOut) = (Header?.Revision ?? 0, outcomes.CopyLeftOut());
        return () => _ = StoreAsync(pair, header, bytes, present => Approve(present, header.Revision, known, leftOut), call);
    }

    /// <summary>Writes a checkpoint, or deletes old entries and chunks, if that is due.</summary>
    public void Maintain()
    {
        bool leads = host.Node.Status.Raft.Role == Role.Leader;
        bool isDue = (_hasSent && _schedule.IsLogLong(host.RoomBytes)) || _schedule.UntilSnapshot(leads) <= TimeSpan.Zero
            || (roster.Current.StalledAt > _lastCheckpoint && roster.Current.StalledAt <= _schedule.LastCommand);
        string? loss = isDue || state.Dropped.Count > 0 || warnings.Has(WarningKind.Dropped) ? FindLoss() : null;
        // While the better informed replica runs, it takes the snapshots.
        bool isCovered = loss is null
            || (roster.FindBetterInformed() is { LacksMember: false } other && !roster.IsUnreachable(other.Declared.Member));
        warnings.Set(WarningKind.Dropped, isCovered ? null : loss);
        if (isDue && loss is null && _storing.IsReady)
            _storing.Start(() => SnapshotAsync(_lastCheckpoint, default));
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
    private void Approve(SnapshotHeader? present, long revision, long known, HashSet<CommandPosition> leftOut)
    {
        ObjectSchema? stored = roster.Refresh().Stored;
        long since = present?.Revision ?? 0;
        bool mayDrop = roster.FindBetterInformed() is not null
            || (since != known && codec.Schema is { } own && stored?.FindMemberUnknownTo(own) is not null);
        bool hasFailedCommand = since < revision && !leftOut.IsSupersetOf(_reader.ReadFailures(since + 1, revision));
        if (mayDrop || hasFailedCommand)
        {
            string message = $"The snapshot of the object '{keys.Name}' was given up, because another build changed the object meanwhile; try again.";
            throw new RaftKvException(message, WriteOutcome.NotApplied) { Error = RaftKvError.Busy };
        }
    }

    private async Task StoreAsync(
        KeyValue checkpoint, SnapshotHeader header, StateBytes bytes, Action<SnapshotHeader?> approve, ObjectCall<TState> call)
    {
        try
        {
            if (!_writer.HasRoomFor(bytes))
                (header, bytes) = (header with { IsCompressed = true }, await CompressAsync(bytes).InPlace());
            await _writer.WriteAsync(checkpoint, header, bytes, approve).InPlace();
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

    private void Blame(Checkpoint own, SnapshotHeader header, StateDifference difference)
    {
        // Until it is declared as running, this replica answers nothing, and an older build may reset the properties that it counts in.
        if (roster.Current.Own is not { StalledAt: 0 } declared || declared.StoredAt > header.StoredAt)
            return;
        if (own.IsOfOwnBuild)
        {
            warnings.Diverge($"another replica had another state at revision {header.Revision}, in {difference.Path}, which this one has taken over");
        }
        else
        {
            warnings.Set(WarningKind.Divergence, $"Another build of the application stored a snapshot of the object '{keys.Name}' in which "
                + $"{difference.Path} differs, and this replica has taken it over. That build lacks the member and runs RaftKv 0.1, or applies "
                + "a command differently. Change what a command does only with a new state version (IVersionedState).");
        }
    }

    private sealed record Checkpoint(long Revision, ReadOnlyMemory<byte> Hash, Func<TState, StateDifference?> Compare, bool IsOfOwnBuild);
}

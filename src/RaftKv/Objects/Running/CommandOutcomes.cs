using RaftKv.Calls;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>Tracks which outcomes in a replica's state are final, and makes the others final. For one thread at a time.</summary>
/// <remarks>
/// Two builds may disagree about whether a command throws, so the first outcome that reaches the store is the one that holds. A failure is final once
/// it has a <see cref="FailureRecord"/>. A success is final at once if this build sent the command while no other build ran, and otherwise once the
/// <see cref="SettledRevision"/> covers it. No result leaves the replica before all outcomes up to it are final.
/// </remarks>
internal sealed class CommandOutcomes(ObjectHost host, ObjectKeys keys, ReplicaRoster roster, Action wake)
{
    private const int RecordsAtOnce = 64;
    private const int RecordBytesMax = 192;
    private const int IndexBytesMax = 3;

    // How long a replica leaves an outcome to those that have callers for it.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    // The runtime reports an array that no machine can allocate as a lack of memory, but with a message of its own.
    private static readonly Lazy<string?> ImpossibleArray = new(static () =>
    {
        try
        {
            GC.KeepAlive(new long[int.MaxValue]);
            return null;
        }
        catch (OutOfMemoryException impossible)
        {
#pragma warning disable CA2201 // It is not thrown; only its default message is read.
            return impossible.Message == new OutOfMemoryException().Message ? null : impossible.Message;
#pragma warning restore CA2201
        }
    });

    private readonly ObjectReader _reader = new(host.Reader, keys);
    private readonly Chore _storing = new(host, keys.Name, "store the outcomes of commands", Patience, wake);

    // All four cover only the entries after the snapshot.
    private readonly HashSet<CommandPosition> _recorded = [];
    private readonly HashSet<CommandPosition> _leftOut = [];
    private readonly SortedDictionary<long, Unrecorded> _unrecorded = [];
    private readonly Queue<(long Revision, long Since)> _unsettled = new();
    private KeyValue? _last;
    private long _settled;
    private long _wanted;
    private long _storedAt;

    /// <summary>Up to this revision, no running replica has applied a command of this build that throws here.</summary>
    public long UnwitnessedUpTo { get; set; }

    public bool HasWork => _unrecorded.Count > 0 || _unsettled.Count > 0;

    /// <summary>The commands that this replica's state does not include.</summary>
    public HashSet<CommandPosition> CopyLeftOut() => [.. _leftOut];

    /// <summary>Whether the outcomes of all entries up to a revision are final. If not, the replica makes them final as soon as it can.</summary>
    public bool Require(long revision)
    {
        if (IsFinal(revision))
            return true;
        _wanted = Math.Max(_wanted, revision);
        return false;
    }

    /// <summary>Whether the outcomes of all entries up to a revision are final.</summary>
    public bool IsFinal(long revision) =>
        (_unsettled.Count == 0 || _unsettled.Peek().Revision > revision) && (_unrecorded.Count == 0 || _unrecorded.First().Key > revision);

    /// <summary>The replica is loading a snapshot.</summary>
    public void Reset(ObjectChanges changes)
    {
        Forget(long.MaxValue);
        (_settled, _wanted, _storedAt) = (0, 0, 0);
        Learn(changes, changes.Header?.Revision ?? 0, applied: 0);
    }

    /// <summary>Forgets the entries up to a revision.</summary>
    public void Forget(long revision)
    {
        _recorded.RemoveWhere(position => position.Revision <= revision);
        _leftOut.RemoveWhere(position => position.Revision <= revision);
        foreach (long covered in _unrecorded.Keys.TakeWhile(entry => entry <= revision).ToArray())
            _unrecorded.Remove(covered);
        Settle(revision);
    }

    /// <summary>Takes outcomes from the store.</summary>
    /// <param name="changes">What the replica is about to apply.</param>
    /// <param name="snapshot">The revision of the snapshot, which has settled all before it.</param>
    /// <param name="applied">The revision that the state shows.</param>
    /// <returns>Whether a command had another outcome here, so that the state has to be rebuilt.</returns>
    public bool Learn(ObjectChanges changes, long snapshot, long applied)
    {
        foreach (CommandPosition position in changes.Failures.Where(position => position.Revision > snapshot))
        {
            _recorded.Add(position);
            if (_unrecorded.TryGetValue(position.Revision, out Unrecorded? own) && own.Indexes.Remove(position.Index) && own.Indexes.Count == 0)
                _unrecorded.Remove(position.Revision);
            if (position.Revision <= applied && !_leftOut.Contains(position))
            {
                ObjectLog.Overruled(host.Logger, keys.Name, position.ToString());
                return true;
            }
        }
        Settle(_settled = Math.Max(_settled, changes.Settled));
        return _unrecorded.Count > 0 && _unrecorded.First().Key <= _settled;
    }

    /// <summary>The replica is about to apply the commands or the migration of an entry.</summary>
    public void Begin(KeyValue entry)
    {
        _last = entry;
        if (entry.ModRevision > _settled && (keys.IsContested(entry.Key.Span) || !IsOfOwnBuild(entry)))
            _unsettled.Enqueue((entry.ModRevision, host.Node.Time.GetTimestamp()));
    }

    /// <summary>Whether a command is recorded as failed, and is therefore left out.</summary>
    public bool Skips(CommandPosition position)
    {
        if (_recorded.Count == 0 || !_recorded.Contains(position))
            return false;
        _leftOut.Add(position);
        return true;
    }

    /// <summary>Leaves out a command that threw here.</summary>
    /// <returns>False if it has succeeded elsewhere, or probably has.</returns>
    public bool TryLeaveOut(ObjectEntry entry, int index, Exception thrown)
    {
        KeyValue pair = entry.Source!;
        CommandPosition position = new(pair.ModRevision, index);
        // Release 4ad1ca47 records no failures, and has always left such a command out.
        bool isLegacy = keys.BuildOf(pair.Key.Span) is null;
        bool isOwn = !isLegacy && Declaration.HasSent(roster.Replica, keys.IdOf(pair.Key.Span));
        bool isRepeatable = thrown is not OutOfMemoryException || thrown.Message == ImpossibleArray.Value;
        bool isUnseen = isLegacy || keys.IsContested(pair.Key.Span) || (IsOfOwnBuild(pair) && position.Revision <= UnwitnessedUpTo);
        bool mayRecord = isOwn || (isRepeatable && isUnseen);
        bool mayHaveFailed = position.Revision > _settled && (mayRecord || (isRepeatable && IsOfOwnBuild(pair)));
        if (!mayHaveFailed && !_reader.HasFailed(position))
            return false;
        _leftOut.Add(position);
        if (!mayHaveFailed)
            return true;
        if (!_unrecorded.TryGetValue(position.Revision, out Unrecorded? pending))
            _unrecorded[position.Revision] = pending = new Unrecorded(entry, thrown, mayRecord, host.Node.Time.GetTimestamp());
        pending.Indexes.Add(index);
        if (mayRecord)
            Require(position.Revision);
        return true;
    }

    /// <summary>A command that threw here, and whose sender has not recorded a failure in time; null if there is none.</summary>
    public (ObjectEntry Entry, int Index, Exception Thrown)? FindOverdue() =>
        _unrecorded.Count > 0 && _unrecorded.First() is (var revision, { MayRecord: false } first) && IsOld(first.Since)
        && host.Node.Status.Raft.Leader != default && !host.Proposer.RefusesPuts && !_reader.HasFailed(new CommandPosition(revision, first.Indexes[0]))
            ? (first.Entry, first.Indexes[0], first.Thrown)
            : null;

    /// <summary>Stores the outcomes that this replica may decide, if that is due.</summary>
    /// <param name="applied">The revision that the state shows.</param>
    public void Maintain(long applied)
    {
        bool isDue = !IsFinal(_wanted) || (_unsettled.Count > 0 && IsOld(_unsettled.Peek().Since));
        if (!isDue || !_storing.IsReady || applied < Volatile.Read(ref _storedAt))
            return;
        List<Operation> puts = [];
        (long upTo, long room) = (applied, host.PayloadBytesMax - (2 * RecordBytesMax));
        foreach ((long revision, Unrecorded failure) in _unrecorded)
        {
            room -= failure.MayRecord ? RecordBytesMax + (IndexBytesMax * failure.Indexes.Count) : 0;
            if (failure.MayRecord && puts.Count < RecordsAtOnce && (room > 0 || puts.Count == 0))
                puts.Add(FailureRecord.Put(host, keys, revision, failure.Indexes));
            else
                upTo = Math.Min(upTo, revision - 1);
        }
        bool settles = _unsettled.Count > 0 && _unsettled.Peek().Revision <= upTo;
        if (settles)
            puts.Add(SettledRevision.Put(keys, upTo));
        // Records do not contradict each other, so replicas may store theirs at the same time.
        KeyRange decisions = keys.DecisionsFrom(settles ? _settled + 1 : ObjectKeys.RevisionMax);
        // A member whose store has missed a write has other revisions, and would record the wrong commands for everybody.
        Compare isSeenRight = Compare.ModRevision(KeyRange.Single(_last!.Key)).Equal(_last.ModRevision);
        if (puts.Count > 0)
            _storing.Start(() => StoreAsync(Transaction.When(isSeenRight, Compare.ModRevision(decisions).Less(applied + 1)).Then([.. puts])));
    }

    private bool IsOfOwnBuild(KeyValue entry) => keys.BuildOf(entry.Key.Span) == Declaration.BuildOf(roster.Replica);

    private bool IsOld(long since) => host.Node.Time.GetElapsedTime(since) >= Patience;

    private void Settle(long revision)
    {
        while (_unsettled.Count > 0 && _unsettled.Peek().Revision <= revision)
            _unsettled.Dequeue();
    }

    // Whether it took effect or not, the replica learns the outcomes by following the store.
    private async Task StoreAsync(Transaction outcomes) => Volatile.Write(ref _storedAt, (await host.TransactAsync(outcomes).InPlace()).Revision);

    /// <param name="Entry">The entry.</param>
    /// <param name="Thrown">What the first of its failed commands threw.</param>
    /// <param name="MayRecord">Whether no caller can have seen these commands succeed.</param>
    /// <param name="Since">When the replica applied the entry.</param>
    private sealed record Unrecorded(ObjectEntry Entry, Exception Thrown, bool MayRecord, long Since)
    {
        public List<int> Indexes { get; } = [];
    }
}

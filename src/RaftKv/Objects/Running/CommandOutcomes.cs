using RaftKv.Calls;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>
/// Makes the outcome of a command final. Its sender records a failure in the store before the caller sees it, and no build applies a recorded
/// command again. A command without a record has succeeded, unless the build that sent it throws too. For one thread at a time.
/// </summary>
internal sealed class CommandOutcomes(ObjectHost host, ObjectKeys keys, ReplicaRoster roster)
{
    private static readonly TimeSpan SenderPatience = TimeSpan.FromSeconds(1.5);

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
    private readonly Chore _recording = new(host, keys.Name, "record that a command failed", TimeSpan.FromSeconds(1));

    // All three cover only the entries after the snapshot.
    private readonly HashSet<CommandPosition> _recorded = [];
    private readonly HashSet<CommandPosition> _leftOut = [];
    private readonly SortedDictionary<long, (long Id, long Since, List<int> Indexes)> _unrecorded = [];
    private Awaited? _awaited;

    public bool IsAwaiting => _awaited is not null;

    public bool HasWork => _unrecorded.Count > 0;

    /// <summary>The commands that this replica's state does not include.</summary>
    public HashSet<CommandPosition> CopyLeftOut() => [.. _leftOut];

    /// <summary>Forgets the entries up to a revision.</summary>
    public void Forget(long revision)
    {
        _recorded.RemoveWhere(position => position.Revision <= revision);
        _leftOut.RemoveWhere(position => position.Revision <= revision);
        foreach (long covered in _unrecorded.Keys.TakeWhile(entry => entry <= revision).ToArray())
            _unrecorded.Remove(covered);
    }

    /// <summary>Takes records from the store.</summary>
    /// <param name="failures">The recorded commands.</param>
    /// <param name="snapshot">The revision of the snapshot, which has settled all before it.</param>
    /// <param name="applied">The revision that the state shows.</param>
    /// <returns>Whether the state includes one of the commands, and so has to be rebuilt.</returns>
    public bool Learn(IReadOnlyList<CommandPosition> failures, long snapshot, long applied)
    {
        foreach (CommandPosition position in failures.Where(position => position.Revision > snapshot))
        {
            _recorded.Add(position);
            _unrecorded.Remove(position.Revision);
            if (position.Revision <= applied && !_leftOut.Contains(position))
            {
                ObjectLog.Overruled(host.Logger, keys.Name, position.ToString());
                return true;
            }
        }
        return false;
    }

    /// <summary>Whether a command is recorded as failed, and is therefore left out.</summary>
    public bool Skips(CommandPosition position)
    {
        if (_recorded.Count == 0 || !_recorded.Contains(position))
            return false;
        _leftOut.Add(position);
        return true;
    }

    /// <summary>Leaves out a command that threw here, if it has failed at its sender too.</summary>
    /// <returns>False if only the sender can tell, and has not recorded a failure so far.</returns>
    public bool TryLeaveOut(KeyValue entry, int index, Exception thrown)
    {
        CommandPosition position = new(entry.ModRevision, index);
        (long id, ushort? build) = (keys.IdOf(entry.Key.Span), keys.BuildOf(entry.Key.Span));
        bool isOwn = build is not null && Declaration.HasSent(roster.Replica, id);
        bool isSameEverywhere = thrown is not OutOfMemoryException || thrown.Message == ImpossibleArray.Value;
        bool isCertain = isOwn || (isSameEverywhere && (build is null || build == Declaration.BuildOf(roster.Replica)));
        if (!isCertain && !_reader.ReadFailures(position.Revision, position.Revision).Contains(position))
            return false;
        _leftOut.Add(position);
        if (build is null || !isCertain)
            return true;
        if (!_unrecorded.TryGetValue(position.Revision, out (long Id, long Since, List<int> Indexes) pending))
            _unrecorded[position.Revision] = pending = (id, host.Node.Time.GetTimestamp(), []);
        pending.Indexes.Add(index);
        return true;
    }

    /// <summary>Waits for the outcome of a command that <see cref="TryLeaveOut"/> could not settle.</summary>
    /// <param name="entry">Its entry.</param>
    /// <param name="index">Its index there.</param>
    /// <param name="fault">What <see cref="IsWaiting"/> throws if the command turns out to have succeeded elsewhere.</param>
    public void Await(KeyValue entry, int index, Exception fault) =>
        _awaited = new Awaited(new CommandPosition(entry.ModRevision, index), keys.IdOf(entry.Key.Span), host.Node.Time.GetTimestamp(), fault);

    /// <summary>Whether the store does not tell the awaited outcome yet, by a record or by a snapshot. It throws if it never will.</summary>
    public bool IsWaiting()
    {
        if (_awaited is not { Position: var position } awaited)
            return false;
        bool isGivenUp = awaited.HasWitness;
        if (_reader.ReadFailures(position.Revision, position.Revision).Contains(position) || _reader.ReadHeader()?.Revision > position.Revision)
        {
            _awaited = null;
            return false;
        }
        if (host.Node.Time.GetElapsedTime(awaited.Since) < TimeSpan.FromTicks(Math.Min(SenderPatience.Ticks * 2, host.RequestTimeout.Ticks / 2)))
            return true;
        // A command from before this replica's start is history, and its sender has had all the time to record a failure.
        if (isGivenUp || !(roster.Refresh().Own?.StoredAt < position.Revision) || awaited.Fault.InnerException is OutOfMemoryException)
        {
            _awaited = null;
            throw awaited.Fault;
        }
        if (_recording.IsReady)
            _recording.Start(() => RecordOrphanAsync(awaited));
        return true;
    }

    /// <summary>Records failures in an entry of this replica. From any thread.</summary>
    /// <returns>Null once they are final; otherwise the reason why their outcome is unknown.</returns>
    public async Task<Exception?> TryRecordAsync(long revision, IReadOnlyList<int> indexes)
    {
        try
        {
            Transaction record = Transaction.Always(FailureRecord.Put(host, keys, revision, indexes));
            long recordedAt = (await host.TransactAsync(record).InPlace()).Revision;
            await new ReadThread(host.Node, default);
            return roster.Current.HasOtherBuilds && _reader.ReadHeader() is { } header && header.Revision > revision && header.StoredAt < recordedAt
                ? new InvalidOperationException("A snapshot was stored first, perhaps by a build in which the command succeeds.")
                : null;
        }
        catch (Exception failure)
        {
            return failure;
        }
    }

    /// <summary>Records the failures that their senders could not record.</summary>
    public void Maintain()
    {
        if (_unrecorded.Count == 0 || !_recording.IsReady)
            return;
        Operation[] due =
        [
            .. _unrecorded.Where(one => host.Node.Time.GetElapsedTime(one.Value.Since) > SenderPatience && !roster.IsSenderRunning(one.Value.Id))
                .Select(one => FailureRecord.Put(host, keys, one.Key, one.Value.Indexes)),
        ];
        if (due.Length > 0)
            _recording.Start(() => PutAsync(due));
    }

    // The last replica of a build has ended right after it sent the command, as it does in a rollout. Nobody else can record the failure.
    private async Task RecordOrphanAsync(Awaited awaited)
    {
        Dictionary<long, MemberProbe.Answer?> answers = await roster.VerifyAsync().InPlace();
        awaited.HasWitness = roster.Current.Others.Any(other => Declaration.BuildOf(other.Declared.Replica) == Declaration.BuildOf(awaited.Id)
            && answers.GetValueOrDefault(other.Declared.Member)?.Run == other.Declared.Run && !roster.HasEnded(other.Declared));
        if (awaited.HasWitness)
            return;
        await PutAsync([FailureRecord.Put(host, keys, awaited.Position.Revision, [awaited.Position.Index])]).InPlace();
        ObjectLog.Orphaned(host.Logger, keys.Name, awaited.Position.ToString(), awaited.Fault.InnerException);
    }

    private async Task PutAsync(Operation[] records)
    {
        foreach (Operation record in records)
            await host.TransactAsync(Transaction.Always(record)).InPlace();
    }

    private sealed record Awaited(CommandPosition Position, long Id, long Since, Exception Fault)
    {
        /// <summary>Whether a replica of the sender's build runs, which would have recorded a failure.</summary>
        public bool HasWitness { get; set; }
    }
}

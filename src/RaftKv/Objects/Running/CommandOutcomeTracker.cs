using RaftKv.Calls;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>Reconciles the local outcomes of commands with those recorded in the store, and records the missing ones. Not thread-safe.</summary>
/// <remarks>
/// Replicas may disagree about whether a command throws. Any replica may record its outcomes, and the first record wins. A command has failed if it
/// has a <see cref="CommandFailureRecord"/>. It has succeeded if it has no such record and the <see cref="CommandOutcomeWatermark"/> covers it.
/// </remarks>
internal sealed class CommandOutcomeTracker(ObjectHostServices host, ObjectKeyLayout keyLayout, ReplicaRoster roster, Action wakeRunner)
{
    private const int FailureRecordsPerWriteMax = 64;
    private const int FailureRecordBytesMax = 192;
    private const int CommandIndexBytesMax = 3;
    private const int PriorityRecorderMissesMax = 5;

    // How long to let a replica with Declaration.IsPriorityRecorder record first. A replica that repeatedly misses this window gets no more head
    // starts until it declares itself again.
    private static readonly TimeSpan PriorityRecorderDelay = TimeSpan.FromMilliseconds(200);

    private readonly ThrottledBackgroundJob _recordOutcomesJob = new(
        host, keyLayout.ObjectName, "store the outcomes of commands", TimeSpan.FromSeconds(1), wakeRunner);

    // The state excludes the commands in both sets. _recordedFailures have a failure record. _localFailures threw on this replica and have no record
    // yet.
    private readonly HashSet<CommandPosition> _recordedFailures = [];
    private readonly HashSet<CommandPosition> _localFailures = [];
    private KeyValue? _lastAppliedEntry;
    private long _awaitedRevision;
    private long _lastWriteRevision;
    private PeerReplicaInfo? _priorityRecorder;
    private int _priorityRecorderMissCount;

    /// <summary>The revision up to which all outcomes are recorded in the store.</summary>
    public long RecordedUpToRevision { get; private set; }

    /// <summary>The revision of the last entry with commands or a migration that the state includes; 0 for none.</summary>
    public long LastAppliedEntryRevision => _lastAppliedEntry?.ModRevision ?? 0;

    /// <summary>
    /// Whether this replica has outcomes to record. It leaves successes to other replicas unless one of its own callers depends on them.
    /// </summary>
    public bool HasOutcomesToRecord =>
        LastAppliedEntryRevision > RecordedUpToRevision
            && (_localFailures.Count > 0 || _awaitedRevision > RecordedUpToRevision || roster.IsPriorityRecorder);

    /// <summary>Returns whether all outcomes up to a revision are recorded. If not, the replica records them as soon as it can.</summary>
    public bool CheckRecordedOrRequestRecording(long revision)
    {
        _awaitedRevision = Math.Max(_awaitedRevision, revision);
        return revision <= RecordedUpToRevision;
    }

    /// <summary>Resets the outcomes when the replica loads a snapshot.</summary>
    public void Reset(ObjectChangeBatch changes)
    {
        _recordedFailures.Clear();
        _localFailures.Clear();
        (RecordedUpToRevision, _lastAppliedEntry, _awaitedRevision, _lastWriteRevision) = (0, null, 0, 0);
        MergeRecordedOutcomes(changes, changes.SnapshotHeader?.CheckpointRevision ?? 0, appliedRevision: 0);
    }

    /// <summary>Discards the outcomes up to a snapshot's revision, because the snapshot makes them final.</summary>
    public void DiscardUpTo(long revision)
    {
        _recordedFailures.RemoveWhere(position => position.Revision <= revision);
        _localFailures.RemoveWhere(position => position.Revision <= revision);
        RecordedUpToRevision = Math.Max(RecordedUpToRevision, revision);
    }

    /// <summary>Merges the outcomes that were recorded in the store.</summary>
    /// <param name="changes">The changes that the replica is about to apply.</param>
    /// <param name="snapshotRevision">The revision of the snapshot.</param>
    /// <param name="appliedRevision">The revision that the state reflects.</param>
    /// <returns>True if a recorded outcome contradicts the local one. The state must then be reloaded.</returns>
    public bool MergeRecordedOutcomes(ObjectChangeBatch changes, long snapshotRevision, long appliedRevision)
    {
        foreach (CommandPosition position in changes.FailedPositions)
        {
            if (position.Revision > snapshotRevision && _recordedFailures.Add(position) && !_localFailures.Remove(position)
                && position.Revision <= appliedRevision)
            {
                ObjectLogMessages.Overruled(host.Logger, keyLayout.ObjectName, position.ToString());
                return true;
            }
        }
        RecordedUpToRevision = Math.Max(snapshotRevision, changes.OutcomeWatermarkRevision ?? RecordedUpToRevision);
        return _localFailures.Count > 0 && _localFailures.Min(static position => position.Revision) <= RecordedUpToRevision;
    }

    /// <summary>Called before the replica applies the commands or the migration of an entry.</summary>
    public void BeginEntry(KeyValue entry) => _lastAppliedEntry = entry;

    public bool HasRecordedFailure(CommandPosition position) => _recordedFailures.Count > 0 && _recordedFailures.Contains(position);

    /// <summary>Excludes a command of the current entry that threw on this replica and has no failure record.</summary>
    /// <returns>False if the command cannot be excluded, because its caller may have seen it succeed.</returns>
    public bool TryMarkFailedLocally(CommandPosition position) =>
        position.Revision > RecordedUpToRevision && !keyLayout.SkipsOutcomeRecord(_lastAppliedEntry!.Key.Span) && _localFailures.Add(position);

    /// <summary>Records this replica's outcomes, if that is due.</summary>
    /// <param name="appliedRevision">The revision that the state reflects.</param>
    /// <param name="checkpointRevision">The revision of the last checkpoint.</param>
    public void RecordIfDue(long appliedRevision, long checkpointRevision)
    {
        if (!HasOutcomesToRecord || !_recordOutcomesJob.CanStart || appliedRevision < Volatile.Read(ref _lastWriteRevision))
            return;
        if (roster.FindPriorityRecorder() is var priorityRecorder && priorityRecorder != _priorityRecorder)
            (_priorityRecorder, _priorityRecorderMissCount) = (priorityRecorder, 0);
        bool defersToPriorityRecorder = _priorityRecorder is not null && _priorityRecorderMissCount < PriorityRecorderMissesMax;
        // While another replica has a head start, settle only up to the checkpoint. If that replica is stalled, it resumes from the checkpoint, and
        // would stall again on later settled commands.
        long upToRevision = defersToPriorityRecorder && checkpointRevision > RecordedUpToRevision ? checkpointRevision : appliedRevision;
        List<Operation> failureRecordPuts = [];
        long bytesLeft = host.PayloadBytesMax - (2 * FailureRecordBytesMax);
        foreach (IGrouping<long, CommandPosition> entryFailures in _localFailures.GroupBy(static position => position.Revision)
            .OrderBy(static entryFailures => entryFailures.Key))
        {
            bytesLeft -= FailureRecordBytesMax + (CommandIndexBytesMax * entryFailures.Count());
            if (entryFailures.Key <= upToRevision && failureRecordPuts.Count < FailureRecordsPerWriteMax
                && (bytesLeft > 0 || failureRecordPuts.Count == 0))
                failureRecordPuts.Add(
                    CommandFailureRecord.CreatePut(host, keyLayout, entryFailures.Key, [.. entryFailures.Select(static position => position.Index)]));
            else
                upToRevision = Math.Min(upToRevision, entryFailures.Key - 1);
        }
        Compare noNewerOutcomesCondition = Compare.ModRevision(keyLayout.OutcomeKeysFrom(RecordedUpToRevision + 1)).Less(appliedRevision + 1);
        // Guards against a diverged store. A member that missed a write has different revisions, and would record outcomes for the wrong commands.
        Compare lastEntryCondition = Compare.ModRevision(KeyRange.Single(_lastAppliedEntry!.Key)).Equal(LastAppliedEntryRevision);
        Transaction transaction = Transaction.When(lastEntryCondition, noNewerOutcomesCondition).Then(
            [.. failureRecordPuts, CommandOutcomeWatermark.CreatePut(keyLayout, upToRevision)]);
        _recordOutcomesJob.Start(() => RecordAsync(transaction, defersToPriorityRecorder));
    }

    // The transaction may lose to another replica's. Either way, this replica learns the outcomes by reading the store's changes.
    private async Task RecordAsync(Transaction transaction, bool defersToPriorityRecorder)
    {
        if (defersToPriorityRecorder)
            await InPlaceTask.Delay(PriorityRecorderDelay, host.Node.Time).InPlace();
        TransactionResult result = await host.TransactAsync(transaction).InPlace();
        _priorityRecorderMissCount += defersToPriorityRecorder && result.Succeeded ? 1 : 0;
        Volatile.Write(ref _lastWriteRevision, result.Revision);
    }
}

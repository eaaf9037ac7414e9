using System.Globalization;
using System.Text;
using Microsoft.Extensions.Logging;
using RaftKv.Backups;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Objects;
using RaftKv.Records;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Erasure;

/// <summary>
/// On the leader, turns a request into an erasure once the objects and the backups are ready. Every step can be repeated, so the next leader
/// continues if this one fails.
/// </summary>
internal sealed class ErasureStarter(
    IRaftNode node, KeyValueStateMachine machine, StoreReader reader, StoreProposer proposer, ErasureConditionWaiter waiter,
    BackupScheduler? backupScheduler,
    ILogger logger)
{
    /// <summary>How long an erasure waits for the snapshots of objects.</summary>
    public static readonly TimeSpan ObjectSnapshotTimeout = TimeSpan.FromSeconds(30);

    // Holds the revision of the last forced request.
    private const string ForcedErasureRecordName = "raftkv/forced-erasure";

    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan BackupRetryDelay = TimeSpan.FromSeconds(5);

    // The member's clock may be a fake that an application's test never advances.
    private readonly TimeProvider _timeProvider = Scheduler.FromTimeProvider(node.Time);
    private readonly Lock _lock = new();
    private bool _isRunning;
    private volatile bool _isStopped;
    private long _localRequestRevision;

    /// <summary>How long an erasure can take to start while the backups work.</summary>
    public TimeSpan StartTimeout => ObjectSnapshotTimeout + (backupScheduler?.Timeout ?? TimeSpan.Zero);

    private bool IsErasurePending => !_isStopped && node.Status.StopReason is null && machine.Metadata.ErasureRecord.PendingRequestRevision > 0;

    // Before format 8, the leader may run a release that leaves this work to the caller's member.
    private bool ShouldStartErasure =>
        IsErasurePending && (node.Status.TermIfLeader is not null || (!MachineFormat.LeaderStartsErasures(node.Status.ActiveFormat.Machine)
            && Volatile.Read(ref _localRequestRevision) > machine.Metadata.ErasureRecord.Revision));

    /// <summary>Requests an erasure, and returns the request's revision.</summary>
    public async Task<long> RequestAsync(bool isForced, CancellationToken cancellationToken)
    {
        long revision = (await proposer.RunAsync(new EraseCommand(ErasureStep.Request), cancellationToken).InPlace()).Revision;
        lock (_lock)
            _localRequestRevision = Math.Max(_localRequestRevision, revision);
        // This member may have become responsible only now, after the request was applied.
        machine.Erasure.ProgressSignal.Notify();
        if (isForced)
        {
            RecordChange forcedErasureChange = new()
            {
                Name = ForcedErasureRecordName,
                Value = KeyRange.ToUtf8(revision.ToString(CultureInfo.InvariantCulture)),
            };
            await proposer.RunAsync(new UpdateRecordsCommand([forcedErasureChange]), cancellationToken).InPlace();
        }
        return revision;
    }

    /// <summary>Whether an erasure at a revision must wait, because it would compact revisions that the backups can still save.</summary>
    public bool MustWaitForBackup(MvccReadTransaction view, long revision)
    {
        if (backupScheduler is null || !IsUnsaved(view, revision))
            return false;
        BackupState state = BackupState.Read(view);
        // After a gap, the backups resume with a new full backup, so waiting for a failing target would save none of these revisions.
        bool hasBackupGap = state.LastChangeFile is null || state.LastChangeFile.Revision < view.CompactedRevision;
        return !(hasBackupGap && state.Failure is not null);
    }

    /// <summary>Starts the work if a request is pending. Does not block.</summary>
    public void StartIfPending()
    {
        lock (_lock)
        {
            if (_isRunning || !IsErasurePending)
                return;
            _isRunning = true;
        }
        _ = RunAsync();
    }

    public void Stop() => _isStopped = true;

    // Whether the backups lack a revision, and no caller has accepted that.
    private static bool IsUnsaved(MvccReadTransaction view, long revision) =>
        !IsForced(view) && (BackupState.Read(view).LastChangeFile?.Revision ?? 0) < revision;

    // The erasure compacts the forced request's revision, and so does a restore. The record then no longer applies.
    private static bool IsForced(MvccReadTransaction view) => view.GetBlob(BlobNames.ForRecord(KeyRange.ToUtf8(ForcedErasureRecordName))) is { } blob
        && long.TryParse(StoredRecordTable.Decode(ForcedErasureRecordName, blob).Value.Span, CultureInfo.InvariantCulture, out long revision)
        && revision > view.CompactedRevision;

    private async Task RunAsync()
    {
        TraceSuppressor.Suppress();
        while (ShouldContinue())
        {
            try
            {
                await waiter.WaitAsync(() => ShouldStartErasure || !IsErasurePending, Timeout.InfiniteTimeSpan).InPlace();
                if (ShouldStartErasure)
                    await StartErasureWhenReadyAsync().InPlace();
            }
            catch (Exception failure)
            {
                // Requests already report a missing leader, or a member that is being repaired.
                if (failure is not RaftKvException && !_isStopped)
                    ErasureLog.Failed(logger, node.Status.NodeId, failure.Message, failure);
                await InPlaceTask.Delay(failure is RaftKvException ? RetryPause : BackupRetryDelay, _timeProvider).InPlace();
            }
        }
    }

    private bool ShouldContinue()
    {
        lock (_lock)
            return _isRunning = IsErasurePending;
    }

    private async Task StartErasureWhenReadyAsync()
    {
        // A new leader may not have applied its predecessor's last step yet.
        await node.ReadBarrierAsync().InPlace();
        long requestRevision = 0;
        List<string> unerasedObjects = [];
        await waiter.WaitAsync(
            () =>
                !ShouldStartErasure
                    || (unerasedObjects = UnerasedObjectFinder.FindUnerasedObjectNames(
                        reader, requestRevision = machine.Metadata.UserErasureRequestRevision)).Count == 0,
            ObjectSnapshotTimeout).InPlace();
        // An object's commands are live keys until a snapshot replaces them. Only a later revision covers their deletion.
        if (ShouldStartErasure && UnerasedObjectFinder.StoreHasAnyObject(reader))
            await ProposeAsync(new EraseCommand(ErasureStep.Request, memberId: node.Status.NodeId.Value)).InPlace();
        long revision = machine.Metadata.ErasureRecord.RequestedRevision;
        // The erasure would also count for a call that has arrived meanwhile, so the objects must be checked for that call first.
        if (machine.Metadata.UserErasureRequestRevision != requestRevision || !await WaitForBackupAsync(revision).InPlace())
            return;
        await ProposeAsync(
            new EraseCommand(
                ErasureStep.Erase, revision, detailText: Encoding.UTF8.GetBytes(ErasureTextCodec.JoinAndTruncate(unerasedObjects)))).InPlace();
    }

    // Returns false if another member has taken over.
    private async Task<bool> WaitForBackupAsync(long revision)
    {
        BackupJob? earlierRound = backupScheduler?.RunningRound;
        if (!await WaitForBackupStateAsync(revision).InPlace())
            return false;
        if (earlierRound is null || !reader.Read(view => IsUnsaved(view, revision)))
            return true;
        // The recorded failure and gap may be outdated. A round that began before the request can still close the gap, and the backups can then save
        // the remaining revisions. Any later round includes them anyway. A round that hangs is a failing target, and is not waited for.
        while (!earlierRound.Completion!.IsCompleted && earlierRound.TimeSinceProgress < BackupRetryDelay && ShouldStartErasure)
            await InPlaceTask.WhenAny(earlierRound.Completion, InPlaceTask.Delay(RetryPause, _timeProvider)).InPlace();
        return await WaitForBackupStateAsync(revision).InPlace();
    }

    private async Task<bool> WaitForBackupStateAsync(long revision)
    {
        bool isBackupReady = false;
        bool CanStopWaiting() => !ShouldStartErasure || (isBackupReady = !reader.Read(view => MustWaitForBackup(view, revision)));
        for (bool hasWarned = false; !await waiter.WaitAsync(CanStopWaiting, BackupRetryDelay).InPlace(); hasWarned = true)
        {
            if (!hasWarned)
                ErasureLog.AwaitsBackup(logger, node.Status.NodeId, revision);
            backupScheduler!.RequestImmediateBackup();
        }
        return isBackupReady;
    }

    private async Task ProposeAsync(EraseCommand command) =>
        StoreProposer.EnsureApplied(await StoreProposer.ProposeWithoutSessionAsync(node, command).InPlace());
}

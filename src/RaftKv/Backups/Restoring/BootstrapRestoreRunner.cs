using RaftKv.Commands;
using RaftKv.Diagnostics;
using RaftKv.Housekeeping;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>
/// Delays the opening of a new cluster's member until the backup is restored. The cluster is bootstrapped empty, as usual. The leader chooses the
/// state, builds it in a scratch directory, and replicates it through the log (<see cref="RestoreChunkApplier"/>). After a failover, the next leader
/// resumes with the same state.
/// </summary>
internal sealed class BootstrapRestoreRunner(
    IRaftNode node, KeyValueStateMachine machine, KeyValueStoreOptions options, CancellationToken cancellationToken)
{
    public const string ResumeAdvice = "set Restore on all members to the backups that it began with, and restart them with their data directories";

    private const string ScratchFolder = "restore";

    // Larger pieces would go to the large object heap, whose garbage is collected too late for a small container.
    private const int PieceBytesMax = 64 << 10;

    // Pieces are read, logged and applied by different threads. Those in flight share a flush, and keep each thread busy while another one pauses.
    private const int PiecesInFlightMax = 64;

    private const int ScanCacheBytes = 4 << 20;

    // Room for the command's source, offset and length fields.
    private const int CommandOverheadBytes = 256;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly int _pieceBytes = Math.Min(PieceBytesMax, options.RequestBytesMax - CommandOverheadBytes);
    private readonly BlockingJobRunner _jobRunner = new(node.Time);

    /// <summary>
    /// Completes when the member's store is usable. Waits only if the store is partly restored, or is empty with a restore configured.
    /// </summary>
    /// <exception cref="RaftKvException">This member is the leader and cannot restore the backup, or it has stopped.</exception>
    public Task EnsureRestoredAsync()
    {
        if (MustWait(out _))
            return _jobRunner.Run(RunAsync);
        WarnIfRestoreIsIgnored();
        return Task.CompletedTask;
    }

    private static RaftKvException CreateEarlyWriteError() => BackupCatalog.CreateRestoreError(RestoreGate.FailedMessage);

    // A witness never gets the restored state.
    private bool MustWait(out BackupLoadProgress? progress)
    {
        progress = null;
        return !node.Status.IsWitness && (IsRestorePending(out progress) || machine.RestoreGate.IsClosed);
    }

    // Does not warn in a cluster that was restored, where the setting may stay in place.
    private void WarnIfRestoreIsIgnored()
    {
        if (options.Restore is not null && !node.Status.IsWitness && !IsRestorePending(out _, out long revision) && !WasRestored())
            BackupLog.RestoreIgnored(StoreLogMessages.CreateLogger(options), node.Status.NodeId, revision);
    }

    private bool WasRestored()
    {
        machine.StoreFile.ReaderGate.Enter();
        try
        {
            using MvccReadTransaction view = machine.Store.BeginRead();
            return StoredRecordTable.ReadRestoreRecord(view).MayPredateRestore(writeRevision: 1, view.Revision);
        }
        finally
        {
            machine.StoreFile.ReaderGate.Leave();
        }
    }

    private bool IsRestorePending(out BackupLoadProgress? progress) => IsRestorePending(out progress, out _);

    private bool IsRestorePending(out BackupLoadProgress? progress, out long revision)
    {
        machine.StoreFile.ReaderGate.Enter();
        try
        {
            using MvccReadTransaction view = machine.Store.BeginRead();
            progress = BackupLoadProgress.Decode(view.GetBlob(BlobNames.RestoreProgress.Span));
            revision = view.Revision;
            if (progress is not null && progress.Revision != revision)
                throw CreateEarlyWriteError();
            return progress is not null || (options.Restore is not null && revision == 1);
        }
        finally
        {
            machine.StoreFile.ReaderGate.Leave();
        }
    }

    private async Task RunAsync()
    {
        TraceSuppressor.Suppress();
        LogStep("opens once it has its cluster's state; if the cluster is new, the leader restores the backup");
        RestoreProgressReporter reporter = new(_jobRunner.Scheduler, LogStep, Warn);
        try
        {
            // The gate opens just after the last piece can be read. Wait for that too, so that the first request is not refused.
            while (MustWait(out BackupLoadProgress? progress))
            {
                if (node.Status.StopReason is { } stopReason)
                    throw stopReason;
                if (node.Status.Raft.Role == Role.Leader)
                    await RestoreAsLeaderAsync().InPlace();
                else
                    reporter.ReportProgress(() => DescribeWait(progress));
                await _jobRunner.Pause(PollInterval, cancellationToken);
            }
            WarnIfRestoreIsIgnored();
        }
        finally
        {
            using IStorageDirectory scratchDirectory = machine.StoreFile.Directory.OpenDirectory(ScratchFolder);
            foreach (string name in scratchDirectory.List())
                scratchDirectory.Delete(name);
        }
    }

    private string DescribeWait(BackupLoadProgress? progress) => node.Leader is null
        ? "waits for a leader to restore the backup; an election needs a quorum of the members"
        : progress is null ? "waits for the leader to send the restored state; if the leader lacks the setting Restore, restart it with the setting"
        : $"has received {FindingFormatter.FormatSize(progress.AppliedBytes)} of the restored state from the leader";

    private async Task RestoreAsLeaderAsync()
    {
        try
        {
            await _jobRunner.Wait(node.ReadBarrierAsync(cancellationToken));
            if (!IsRestorePending(out BackupLoadProgress? progress))
                return;
            if (options.Restore is not { } restoreOptions)
            {
                throw BackupCatalog.CreateRestoreError(
                    $"The cluster is only partially restored, and this member lacks the setting Restore. To resume the restore, {ResumeAdvice}.");
            }
            if (MachineFormat.LoadsBackups(node.Status.ActiveFormat.Machine))
                await RestoreAsync(restoreOptions, progress is null ? null : RestoreStreamPosition.Decode(progress)).InPlace();
            else if (!options.ActivatesFormats)
            {
                throw BackupCatalog.CreateRestoreError(
                    "The backup cannot be restored, because the newest data format is not active. Restart the members "
                    + "with ActivatesFormats enabled.");
            }
        }
        catch (RaftKvException transientError) when (transientError.Error != RaftKvError.Storage)
        {
            // The error is transient. The next leader resumes from the last applied piece.
        }
        catch (Exception e) when (e is not (RaftKvException or OperationCanceledException))
        {
            // The target may be application code, so it can throw any exception.
            throw BackupCatalog.CreateRestoreError($"The backup cannot be restored: {e.Message}", e);
        }
    }

    private async Task RestoreAsync(RestoreOptions restoreOptions, RestoreStreamPosition? resumePosition)
    {
        RestoreProgressReporter reporter = new(_jobRunner.Scheduler, LogStep, Warn);
        BackupReader CreateReader(string? folder, IBackupTarget? target) =>
            new(BackupReader.ResolveTarget(folder, target), node.Time, reporter, cancellationToken)
            {
                DecryptionKeys = restoreOptions.CreateKeyRing().Union(options.CreateBackupKeyRing()),
            };
        BackupReader reader = CreateReader(restoreOptions.Folder, restoreOptions.Target);
        BackupCatalog catalog = new(reader);
        RestorePlan plan = resumePosition is null
            ? catalog.ChoosePlan(restoreOptions, options.TimeProvider.GetUtcNow())
            : catalog.RebuildInterruptedPlan(resumePosition.LastChangeFile, resumePosition.Revision, resumePosition.HighestKnownRevision);
        if (resumePosition is null)
            ContinuedRestoreDetector.ThrowIfContinued(options, plan, CreateReader);
        if (plan.Warning is { } warning)
            Warn(warning);
        LogStep($"restores revision {plan.Revision} of {BackupFileName.ToDisplayString(plan.LastChangeFile.CapturedAt)} from {reader}");
        StoreMemory memoryBudget = options.DivideMemoryBudget();
        // Every attempt builds this store again, and the log makes its content durable.
        using NonFlushingDirectory scratchDirectory = new(machine.StoreFile.Directory.OpenDirectory(ScratchFolder));
        BuildScratchStore(
            new(reader, plan, new MvccOptions { CacheBytes = memoryBudget.CacheBytes }, null) { AllowsPlainFiles = restoreOptions.AllowsPlainFiles },
            scratchDirectory);
        // From here on the member's own cache fills, and this store is only scanned.
        using MvccStore store = MvccStore.OpenUnguarded(scratchDirectory, new MvccOptions { CacheBytes = ScanCacheBytes });
        // A resumed restore must send the same bytes, even if the format was raised meanwhile.
        RestoreStreamPosition startPosition = resumePosition
            ?? new(
                plan.LastChangeFile, plan.Revision, plan.HighestKnownRevision,
                HasLeaseTimes: MachineFormat.HasClusterClock(node.Status.ActiveFormat.Machine), Offset: 0);
        using MvccReadTransaction view = store.BeginRead();
        long initialRevision = plan.HighestKnownRevision + StoreRecovery.RevisionBump;
        await ProposePiecesAsync(
            SplitIntoCommands(EncodeRestoredState(view, initialRevision, startPosition.HasLeaseTimes, memoryBudget.AnswerBytes), startPosition,
                reporter)).InPlace();
        LogStep($"has restored the backup; the cluster begins at revision {initialRevision}");
    }

    private static void BuildScratchStore(RestoredStoreBuilder builder, IStorageDirectory directory)
    {
        using MvccStore store = builder.Build(directory, keepsHistory: false);
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            RestoredStateCleaner.RemoveOldClusterState(batch);
            batch.Compact(batch.Revision);
            batch.Commit(store.Applied);
        }
        store.Checkpoint();
    }

    private async Task ProposePiecesAsync(IEnumerable<EncodedLoadCommand> pieces)
    {
        Queue<(EncodedLoadCommand, Task)> inFlightProposals = new();
        foreach (EncodedLoadCommand piece in pieces)
        {
            await ConfirmProposalsAsync(inFlightProposals, inFlightMax: PiecesInFlightMax - 1).InPlace();
            if (!IsApplied(piece, out _))
                inFlightProposals.Enqueue((piece, TryProposeAsync(piece)));
        }
        await ConfirmProposalsAsync(inFlightProposals, inFlightMax: 0).InPlace();
    }

    // Produces identical bytes on any member for the same plan, so that a new leader can resume at an offset. Each chunk is valid until the next.
    private IEnumerable<ReadOnlyMemory<byte>> EncodeRestoredState(
        MvccReadTransaction view, long initialRevision, bool hasLeaseTimes, long sortBufferBytes)
    {
        Invariant.Check(view.CompactedRevision == view.Revision);
        BackupEntryWriter entryWriter = new();
        CompactedVersionCursor versionCursor = view.ScanCompactedVersions(sortBufferBytes);
        while (versionCursor.TryCopyNext(out StoredVersion version))
        {
            if (!version.IsDeletion)
                entryWriter.WriteKeyVersion(version);
            if (entryWriter.WrittenMemory.Length < _pieceBytes / 8 * 7)
                continue;
            yield return entryWriter.WrittenMemory;
            entryWriter.Clear();
        }
        entryWriter.WriteRecord(KeyRange.ToUtf8(BackupState.RecordName), BackupState.Read(view).Encode());
        yield return entryWriter.WrittenMemory;
        ClusterTime? clusterTime = hasLeaseTimes ? ClusterClockRecord.Read(view).Reading.Time : null;
        foreach (ReadOnlyMemory<byte> tableChunk in LeaseAndRecordBackupCodec.EncodeLeases(
            LeaseAndRecordBackupCodec.ListerFor(view), clusterTime).Concat(
            LeaseAndRecordBackupCodec.EncodeRecords(LeaseAndRecordBackupCodec.ListerFor(view))))
            yield return tableChunk;
        entryWriter.Clear();
        // The record is in the last piece, so that a leader of a release without it can resume the stream at any other offset.
        entryWriter.WriteRecord(KeyRange.ToUtf8(RestoreRecord.Name), new RestoreRecord(initialRevision).Encode());
        entryWriter.WriteEnd(initialRevision);
        yield return entryWriter.WrittenMemory;
    }

    // Skips the bytes that are already applied, and splits the rest into commands that fit a request.
    private IEnumerable<EncodedLoadCommand> SplitIntoCommands(
        IEnumerable<ReadOnlyMemory<byte>> chunks, RestoreStreamPosition startPosition, RestoreProgressReporter reporter)
    {
        byte[] streamId = startPosition.EncodeStreamId();
        long offset = 0;
        foreach (ReadOnlyMemory<byte> chunk in chunks)
        {
            for (int chunkOffset = (int)Math.Clamp(startPosition.Offset - offset, 0, chunk.Length); chunkOffset < chunk.Length; chunkOffset +=
                _pieceBytes)
            {
                ReadOnlyMemory<byte> bytes = chunk.Slice(chunkOffset, Math.Min(_pieceBytes, chunk.Length - chunkOffset));
                yield return new EncodedLoadCommand(
                    streamId, offset + chunkOffset, bytes.Length, CommandCodec.Encode(new LoadBackupCommand(streamId, offset + chunkOffset, bytes)));
            }
            offset += chunk.Length;
            reporter.ReportProgress(() => $"has sent {FindingFormatter.FormatSize(offset)} of the restored state to the cluster");
        }
    }

    private async Task TryProposeAsync(EncodedLoadCommand piece)
    {
        try
        {
            await node.ProposeAsync(piece.Command, cancellationToken).InPlace();
        }
        catch (RaftKvException)
        {
            // Ignore the failure: the stored load progress shows whether the piece was applied. If the failure persists, the retry reports it.
        }
    }

    // The store rejects all pieces after a missing one. So after a retry, confirm every piece in flight before sending another.
    private async Task ConfirmProposalsAsync(Queue<(EncodedLoadCommand, Task)> inFlightProposals, int inFlightMax)
    {
        while (inFlightProposals.Count > inFlightMax)
        {
            (EncodedLoadCommand piece, Task proposalTask) = inFlightProposals.Dequeue();
            await _jobRunner.Wait(proposalTask);
            if (IsAppliedOrThrowIfTakenOver(piece))
                continue;
            await RetryProposalAsync(piece).InPlace();
            inFlightMax = 0;
        }
    }

    // A member that has lost leadership keeps proposing through the new leader, which is faster than having that leader rebuild the state.
    private async Task RetryProposalAsync(EncodedLoadCommand piece)
    {
        while (!IsAppliedOrThrowIfTakenOver(piece))
        {
            try
            {
                await _jobRunner.Wait(node.ProposeAsync(piece.Command, cancellationToken));
            }
            catch (RaftKvException noSpaceError) when (noSpaceError.Error == RaftKvError.NoSpace)
            {
                throw BackupCatalog.CreateRestoreError($"The backup cannot be restored: {noSpaceError.Message}", noSpaceError);
            }
            catch (RaftKvException) when (node.Status.StopReason is null)
            {
                await _jobRunner.Pause(PollInterval, cancellationToken);
                continue;
            }
            if (!IsAppliedOrThrowIfTakenOver(piece))
                throw BackupCatalog.CreateRestoreError($"The store rejected the backup data at offset {piece.Offset}.");
        }
    }

    private bool IsApplied(EncodedLoadCommand piece, out BackupLoadProgress? progress)
    {
        if (IsRestorePending(out progress))
            return progress?.AppliedBytes >= piece.Offset + piece.Length && progress.StreamId.Span.SequenceEqual(piece.StreamId.Span);
        // If a write came before the first piece, the store rejects all pieces.
        return WasRestored() ? true : throw CreateEarlyWriteError();
    }

    // Returns true if the piece was applied, and false if the store expects it next or no load has begun. Throws otherwise.
    private bool IsAppliedOrThrowIfTakenOver(EncodedLoadCommand piece)
    {
        if (IsApplied(piece, out BackupLoadProgress? progress))
            return true;
        if (progress is null || (progress.AppliedBytes == piece.Offset && progress.StreamId.Span.SequenceEqual(piece.StreamId.Span)))
            return false;
        throw new RaftKvException("This member stopped restoring the backup, because a new leader continues the restore.",
            WriteOutcome.NotApplied) { Error = RaftKvError.Busy };
    }

    private void LogStep(string step) => BackupLog.Restoring(StoreLogMessages.CreateLogger(options), node.Status.NodeId, step);

    private void Warn(string warning) => BackupLog.RestoreWarning(StoreLogMessages.CreateLogger(options), node.Status.NodeId, warning);

    // An encoded LoadBackupCommand, and its place in the stream.
    private sealed record EncodedLoadCommand(ReadOnlyMemory<byte> StreamId, long Offset, int Length, ReadOnlyMemory<byte> Command);
}

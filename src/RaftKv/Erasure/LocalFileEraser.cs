using System.Diagnostics.CodeAnalysis;
using System.Text;
using Microsoft.Extensions.Logging;
using RaftKv.Backups;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Erasure;

/// <summary>Erases this member's files on a thread of its own, whenever they are behind the cluster's <see cref="ErasureRecord"/>.</summary>
/// <remarks>
/// The log and the store each record durably which erasure they have finished, and every step can be repeated. So the same code serves a member that
/// has crashed, was absent, is new, or has received the store of a member that was not done.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The job may use the cancellation source after the store has closed.")]
internal sealed class LocalFileEraser(
    IRaftNode node, KeyValueStateMachine machine, ILogEraser? logEraser, StoreReader reader, BackupScheduler? backupScheduler,
    KeyValueStoreOptions options)
{
    // If the copy cannot keep up with the writers, the switch makes them wait for it.
    private const int CatchUpRoundsMax = 16;

    private static readonly TimeSpan YieldPause = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan DelayAfterFailure = TimeSpan.FromSeconds(5);

    // A follower that is further behind needs a snapshot once the leader has released its log.
    private static readonly TimeSpan FollowerCatchUpTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan StepTimeout = TimeSpan.FromMinutes(2);

    private readonly BlockingJobRunner _jobRunner = new(node.Time);
    private readonly ILogger _logger = StoreLogMessages.CreateLogger(options);
    private readonly CancellationTokenSource _stopSource = new();
    private readonly Lock _lock = new();
    private bool _isRunning;
    private bool _hasWork;
    private TimeSpan _rewriteDuration;

    private NodeId LocalNodeId => node.Status.NodeId;

    private TimeProvider TimeProvider => _jobRunner.Scheduler;

    /// <summary>Starts the work if there is any. Does not block.</summary>
    public void StartIfPending()
    {
        lock (_lock)
        {
            _hasWork = true;
            if (_isRunning || machine.Metadata.ErasureRecord.Revision == 0)
                return;
            _isRunning = true;
        }
        _ = _jobRunner.Run(RunAsync);
    }

    /// <summary>Ends the work. Closing the state machine then waits for the step that is using its files.</summary>
    public void Stop() => _stopSource.Cancel();

    private async Task RunAsync()
    {
        TraceSuppressor.Suppress();
        try
        {
            while (TryTakeWork())
            {
                if (await AttemptErasureAsync(machine.Metadata.ErasureRecord.Revision).InPlace() is not { } retryDelay)
                    continue;
                await _jobRunner.Pause(retryDelay, _stopSource.Token);
                lock (_lock)
                    _hasWork = true;
            }
        }
        catch (OperationCanceledException)
        {
            // The store is closing. The next start continues.
        }
    }

    private bool TryTakeWork()
    {
        lock (_lock)
        {
            (_isRunning, _hasWork) = (_hasWork && node.Status.StopReason is null, false);
            return _isRunning;
        }
    }

    // Returns the pause before the next attempt, or null if none is needed.
    private async Task<TimeSpan?> AttemptErasureAsync(long revision)
    {
        try
        {
            return await EraseAsync(revision).InPlace() ? null : DelayAfterFailure;
        }
        catch (RaftKvException)
        {
            // There is no leader, or the member is being repaired. Requests report that.
            return RetryDelay;
        }
        catch (Exception failure) when (failure is not OperationCanceledException)
        {
            _stopSource.Token.ThrowIfCancellationRequested();
            await ReportFailureAsync(revision, failure).InPlace();
            // A rewrite that keeps failing then takes at most a fifth of the time.
            return DelayAfterFailure + (4 * _rewriteDuration);
        }
    }

    // Returns false while copies remain that only an operator can delete.
    private async Task<bool> EraseAsync(long revision)
    {
        _rewriteDuration = default;
        if (revision == 0)
            return true;
        ILogEraser eraser = logEraser ?? throw new IOException("The node does not run the store's state machine directly.");
        ErasureReport? report = reader.Read(view => ErasureReport.Read(view, LocalNodeId));
        bool isLogErased = await _jobRunner.Wait(eraser.HasErasedAsync(revision), _stopSource.Token);
        if (!isLogErased || machine.Store.ErasedRevision < revision || report is not { Step: ErasureStep.Done })
        {
            // A transfer that stays idle while this member applies its own report was abandoned.
            machine.Snapshots.Receiver?.MarkIdle();
            if (!isLogErased)
                await _jobRunner.Wait(eraser.BeginErasureAsync(revision), _stopSource.Token);
            await ProposeReportAsync(revision, report = report is { Step: ErasureStep.Working } ? report : new(ErasureStep.Working, "")).InPlace();
            if (!isLogErased)
                await EraseLogAsync(eraser, revision).InPlace();
            if (machine.Store.ErasedRevision < revision)
                await RewriteStoreAsync(revision).InPlace();
            LogDeletedFiles(machine.Rewriter!.DeleteLeftoverCopies());
        }
        string[] remainingCopies = [.. (options.DescribeRollbackCopies?.Invoke() ?? []).Append(eraser.UnerasableDataDescription).OfType<string>()];
        ErasureReport doneReport = new(ErasureStep.Done, ErasureTextCodec.JoinAndTruncate(remainingCopies));
        if (doneReport != report)
        {
            await ProposeReportAsync(revision, doneReport).InPlace();
            ErasureLog.Done(_logger, LocalNodeId, revision);
            foreach (string remainingCopy in remainingCopies)
                ErasureLog.Remains(_logger, LocalNodeId, remainingCopy);
        }
        return remainingCopies.Length == 0;
    }

    private async Task EraseLogAsync(ILogEraser eraser, long revision)
    {
        LogIndex lastAppliedIndex = machine.Applied.Index;
        bool HaveFollowersCaughtUp() => !node.Members.List().Any(member => member.IsActive != false && member.Match < lastAppliedIndex);
        await WaitAtMostAsync(FollowerCatchUpTimeout, token => node.WaitForStatusAsync(_ => HaveFollowersCaughtUp(), token)).InPlace();
        await _jobRunner.Wait(eraser.ReleaseEntriesAsync(lastAppliedIndex), _stopSource.Token);
        for (long startedAt = TimeProvider.GetTimestamp(); TimeProvider.GetElapsedTime(startedAt) < StepTimeout;)
        {
            await WaitAtMostAsync(
                DelayAfterFailure, token => node.WaitForStatusAsync(status => status.Raft.Base.Index >= lastAppliedIndex, token)).InPlace();
            if (await _jobRunner.Wait(eraser.TryFinishErasureAsync(revision), _stopSource.Token) is { } damagedFiles)
            {
                LogDeletedFiles(damagedFiles);
                return;
            }
            await _jobRunner.Pause(RetryDelay, _stopSource.Token);
        }
        throw new IOException("The log's old entries are still needed, probably by another group of the host.");
    }

    private async Task RewriteStoreAsync(long revision)
    {
        StoreFileRewriter rewriter = machine.Rewriter!;
        WorkThrottle throttle = new(TimeProvider, duration => _jobRunner.Sleep(duration, _stopSource.Token), _jobRunner.Scheduler.ProcessorCount);
        long startedAt = TimeProvider.GetTimestamp();
        try
        {
            rewriter.CopyStore(revision, throttle.ThrottleAfterStep);
            for (int round = 0; round == 0 || (rewriter.IsCopyBehind && round < CatchUpRoundsMax); round++)
            {
                await YieldAsync();
                rewriter.CatchUpCopy();
            }
            await YieldAsync();
            rewriter.SwitchToCopy();
            // A reader may be about to begin its transaction on the old file.
            await WaitAtMostAsync(StepTimeout, machine.StoreFile.ReaderGate.WaitUntilEmptyAsync).InPlace();
        }
        catch (Exception failure) when (failure is RaftKvException or StorageCorruptException
            && UnrepairableDamage.Describe(node, machine.Store) is { } damage)
        {
            throw new IOException(damage, failure);
        }
        finally
        {
            _rewriteDuration = TimeProvider.GetElapsedTime(startedAt);
            rewriter.EndRewrite();
        }
        backupScheduler?.RequestImmediateBackup();
    }

    // In a simulation, which has one thread, writes and crashes can happen between two steps only if the job pauses there.
    private InPlaceAwait.Awaitable YieldAsync() => _jobRunner.Pause(YieldPause, _stopSource.Token);

    private async Task WaitAtMostAsync(TimeSpan timeout, Func<CancellationToken, Task> wait)
    {
        using CancellationTokenSource timeoutSource = new(timeout, TimeProvider);
        try
        {
            await _jobRunner.Wait(wait(timeoutSource.Token), _stopSource.Token);
        }
        catch (OperationCanceledException) when (!_stopSource.IsCancellationRequested)
        {
            // A slow follower or reader must not block the erasure.
        }
    }

    private async Task ProposeReportAsync(long revision, ErasureReport report)
    {
        EraseCommand command = new(report.Step, revision, LocalNodeId.Value, Encoding.UTF8.GetBytes(report.Text));
        StoreProposer.EnsureApplied(await _jobRunner.Wait(StoreProposer.ProposeWithoutSessionAsync(node, command)));
    }

    private async Task ReportFailureAsync(long revision, Exception failure)
    {
        ErasureLog.Failed(_logger, LocalNodeId, failure.Message, failure is IOException or StorageException ? null : failure);
        try
        {
            await ProposeReportAsync(revision, new(ErasureStep.Working, ErasureTextCodec.JoinAndTruncate(failure.Message))).InPlace();
        }
        catch (Exception reportFailure) when (reportFailure is RaftKvException or FutureRevisionException)
        {
            // The failure is logged, and the next attempt reports it if it persists.
        }
    }

    private void LogDeletedFiles(IReadOnlyList<string> damagedFiles)
    {
        foreach (string file in damagedFiles)
            ErasureLog.DamagedDeleted(_logger, LocalNodeId, file);
    }
}

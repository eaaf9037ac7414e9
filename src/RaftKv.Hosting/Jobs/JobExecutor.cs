using System.Diagnostics;
using Microsoft.Extensions.Logging;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;
using RaftKv.Node.Telemetry;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Jobs;

/// <summary>Runs the attempts of a job on this replica, and stores their outcomes.</summary>
/// <remarks>
/// Each attempt begins with a write of the state, whose revision is the fencing token. The outcome is stored only if the state still has that
/// revision. So at most one attempt completes a due time, and a write with an unknown outcome can be sent again.
/// </remarks>
internal sealed class JobExecutor(
    IKeyValueStore store, JobDefinition job, Func<JobRun, CancellationToken, Task> runJob, TimeProvider clock, ILogger logger)
{
    private static readonly TimeSpan BackoffMax = TimeSpan.FromMinutes(5);

    // An attempt that has lost its registration cannot commit. The replica waits so long for its code, so that the retry does not overlap it.
    private static readonly TimeSpan LeaseLostGracePeriod = TimeSpan.FromMinutes(1);

    private readonly AttemptSupervisor _supervisor = new(
        store, KeyRange.Single(job.Keys.PausedKey), job.Timeout, $"The run did not finish within its timeout of {job.Timeout:c}.", clock);

    /// <summary>The back-off that the process shares. The scheduler sets it when it starts.</summary>
    public StoreProbe? Probe { get; set; }

    /// <summary>The store's error, while an attempt waits for the store.</summary>
    public string? StoreError => _supervisor.Attempts is [var running, ..] ? running.Attempt.StoreError : null;

    /// <summary>After a failed attempt, completes when the next one may start.</summary>
    public Task? RetryBackoffTask { get; private set; }

    /// <summary>Clears a backoff that has passed or is no longer needed. Returns whether a retry is due.</summary>
    public bool TryEndBackoff(JobState? state)
    {
        if (state?.Unfinished is null)
            RetryBackoffTask = null;
        bool isRetryRequested = state is { NextRetry: null, Attempt: null };
        if (RetryBackoffTask is null || !(RetryBackoffTask.IsCompleted || isRetryRequested))
            return false;
        RetryBackoffTask = null;
        return true;
    }

    /// <param name="startedState">The stored state, with an unfinished due time.</param>
    /// <param name="stateRevision">The revision at which that state was stored.</param>
    /// <param name="registration">This replica's registration.</param>
    /// <param name="onJobKeysChanged">Receives the job's keys when they change during the attempt.</param>
    /// <param name="drainingToken">Canceled when the application begins to stop.</param>
    /// <param name="stoppingToken">Canceled when the application stops.</param>
    /// <returns>False if the attempt was interrupted, so that another replica should make the next one.</returns>
    public async Task<bool> RunAttemptAsync(
        JobState startedState, long stateRevision, WaitQueueEntry registration, Action<JobKeysSnapshot> onJobKeysChanged,
        CancellationToken drainingToken, CancellationToken stoppingToken)
    {
        JobRun run = new(startedState.Unfinished!.Value, stateRevision);
        Activity? previousActivity = GuardedActivity.Current;
        GuardedActivity.Current = null;
        using GuardedActivity? span = NodeRequestTracer.Source.Start($"job {job.Name}")?.SetTag("raftkv.job.name", job.Name)
            .SetTag("raftkv.job.due_time", JobKeys.FormatTime(run.DueTime)).SetTag("raftkv.job.fencing_token", run.FencingToken);
        GuardedActivity.Current = previousActivity;
        SupervisedAttempt attempt = new()
        {
            WorkId = JobKeys.FormatTime(run.DueTime),
            Hold = registration,
            Call = cancellationToken => runJob(run, cancellationToken),
            Writes = run.CompletionWrites,
            IsMarkedFinished = () => run.IsMarkedFinished,
            TryComplete = writes => TryCompleteAsync(startedState, run, writes),
            // During shutdown, the host decides how long the job may take.
            GracePeriodAfterLoss = () => stoppingToken.IsCancellationRequested ? Timeout.InfiniteTimeSpan : LeaseLostGracePeriod,
            OnAbandoned = gracePeriod => JobLog.Abandoned(logger, job.Name, run.DueTime, gracePeriod),
            WaitUntilFenced = cancellationToken => WaitUntilFencedAsync(stateRevision, onJobKeysChanged, cancellationToken),
            Span = span?.Activity,
        };
        AttemptOutcome outcome = await _supervisor.RunAsync(attempt, Probe!, reason => JobLog.Unavailable(logger, job.Name, reason), drainingToken)
            .ConfigureAwait(false);
        if (outcome.Failure is null)
            JobLog.Completed(logger, job.Name, run.DueTime);
        else if (outcome.Counts)
            await TryCommitAsync(BeginRetryBackoff(startedState, run.DueTime, outcome), stateRevision, Transaction.Always()).ConfigureAwait(false);
        else
            JobLog.Interrupted(logger, job.Name, run.DueTime, outcome.FailureToLog);
        return outcome.Failure is null || outcome.Counts;
    }

    // The work is finished, so this is tried even if the registration has ended since. A commit avoids repeating the work.
    private async Task<bool> TryCompleteAsync(JobState startedState, JobRun run, Transaction writes)
    {
        // On a full store, a run that puts nothing may free space. One that puts must wait like any other write.
        using ReservedSpaceAccessScope reserveScope =
            new(writes.PutBytesMax == 0 ? ReservedSpaceAccessReason.CleanupStep : ReservedSpaceAccessReason.None);
        if (startedState.Triggered is not null)
            writes = writes.Then(Operation.Delete(job.Keys.ManualTriggerKey));
        JobState completedState = startedState.WithCompletedRun(job.EffectiveSchedule(startedState), run.DueTime, clock.GetUtcNow());
        if (await TryCommitAsync(completedState, run.FencingToken, writes).ConfigureAwait(false))
            return true;
        return (await store.GetAsync(job.Keys.StateKey).ConfigureAwait(false))?.ModRevision == run.FencingToken
            ? false
            : throw new AttemptSupervisor.AttemptFencedException();
    }

    private JobState BeginRetryBackoff(JobState startedState, DateTimeOffset dueTime, AttemptOutcome outcome)
    {
        TimeSpan backoff = Node.Threads.Backoff.DelayAfterFailures(TimeSpan.FromSeconds(1), BackoffMax, startedState.Failures + 1L);
        DateTimeOffset now = clock.GetUtcNow();
        RetryBackoffTask = Task.Delay(backoff, clock, CancellationToken.None);
        JobLog.Failed(logger, job.Name, dueTime, backoff, outcome.Failure!);
        return startedState.WithRetryTime(now + backoff) with
        {
            Failures = startedState.Failures + 1,
            Attempt = null,
            LastFailure = new JobState.RunResult(dueTime, now, outcome.Reason),
        };
    }

    private async Task<bool> TryCommitAsync(JobState newState, long stateRevision, Transaction writes)
    {
        Transaction commit = Transaction.When([Compare.ModRevision(job.Keys.StateKey).Equal(stateRevision), .. writes.Compares])
            .Then([Operation.Put(job.Keys.StateKey, newState.Serialize(), null), .. writes.Success]);
        return await store.TryCommitAsync(commit, CancellationToken.None).ConfigureAwait(false) is null or { Succeeded: true };
    }

    // Returns when someone else has written or deleted the state, so that the attempt can no longer commit.
    private async Task WaitUntilFencedAsync(long fencingToken, Action<JobKeysSnapshot> onJobKeysChanged, CancellationToken cancellationToken)
    {
        RetryBackoff backoff = new(StoreContext.Of(store).Clock);
        for (long seenRevision = fencingToken; !cancellationToken.IsCancellationRequested;)
        {
            try
            {
                await KeyChangeWaiter.WaitForChangeAsync(
                    store, job.Keys.AllKeys, seenRevision, onlyDeletes: false, cancellationToken).ConfigureAwait(false);
                JobKeysSnapshot snapshot = await JobKeysSnapshot.ReadAsync(store, job.Keys, cancellationToken).ConfigureAwait(false);
                onJobKeysChanged(snapshot);
                if (snapshot.StateModRevision != fencingToken)
                    return;
                seenRevision = snapshot.Revision;
            }
            catch (Exception failure) when (TransientFailureClassifier.IsRequestFailure(failure))
            {
                // A short outage must not end the run. A lasting one ends the registration, and the scheduler reports it.
                await backoff.DelayAsync(CancellationToken.None).ConfigureAwait(false);
            }
        }
    }
}

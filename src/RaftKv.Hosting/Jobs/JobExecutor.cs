using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;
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
    private const int CommitAttemptsMax = 10;
    private const int ErrorLengthMax = 500;

    private static readonly TimeSpan CommitRetryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan BackoffMax = TimeSpan.FromMinutes(5);

    private readonly JobAttemptSupervisor _supervisor = new(store, job, runJob, clock, logger);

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
    /// <param name="stoppingToken">Canceled when the application stops.</param>
    /// <returns>False if the attempt was interrupted, so that another replica should make the next one.</returns>
    public async Task<bool> RunAttemptAsync(
        JobState startedState, long stateRevision, WaitQueueEntry registration, Action<JobKeysSnapshot> onJobKeysChanged,
        CancellationToken stoppingToken)
    {
        JobRun run = new(startedState.Unfinished!.Value, stateRevision);
        JobAttempt attempt = new(job.Name, run);
        try
        {
            await _supervisor.RunAsync(attempt, registration.Lease, onJobKeysChanged, stoppingToken).ConfigureAwait(false);
            Transaction writes = run.SealCompletionWrites();
            if (startedState.Triggered is not null)
                writes = writes.Then(Operation.Delete(job.Keys.ManualTriggerKey));
            JobState completedState = startedState.WithCompletedRun(job.EffectiveSchedule(startedState), run.DueTime, clock.GetUtcNow());
            if (await CommitAsync(completedState, stateRevision, writes, registration).ConfigureAwait(false))
                JobLog.Completed(logger, job.Name, run.DueTime);
            else if (await IsStateUnchangedAsync(stateRevision, registration).ConfigureAwait(false))
                throw new InvalidOperationException("A condition of the transaction passed to CommitOnCompletion is false, so nothing was written.");
        }
        catch (OperationCanceledException canceled) when (attempt.IsCanceled || registration.Lease.HolderLostToken.IsCancellationRequested)
        {
            attempt.RecordFailure(canceled);
            JobLog.Interrupted(logger, job.Name, run.DueTime);
            return false;
        }
        catch (Exception failure)
        {
            attempt.RecordFailure(failure);
            await CommitAsync(
                BeginRetryBackoff(startedState, run.DueTime, failure), stateRevision, Transaction.Always(), registration).ConfigureAwait(false);
        }
        finally
        {
            attempt.End();
        }
        return true;
    }

    private JobState BeginRetryBackoff(JobState startedState, DateTimeOffset dueTime, Exception failure)
    {
        TimeSpan backoff = Node.Threads.Backoff.DelayAfterFailures(TimeSpan.FromSeconds(1), BackoffMax, startedState.Failures + 1L);
        DateTimeOffset now = clock.GetUtcNow();
        RetryBackoffTask = Task.Delay(backoff, clock, CancellationToken.None);
        JobLog.Failed(logger, job.Name, dueTime, backoff, failure);
        string error = $"{failure.GetType().Name}: {failure.Message}";
        return startedState.WithRetryTime(now + backoff) with
        {
            Failures = startedState.Failures + 1,
            Attempt = null,
            LastFailure = new JobState.RunResult(dueTime, now, string.Concat(error.EnumerateRunes().Take(ErrorLengthMax))),
        };
    }

    private async Task<bool> IsStateUnchangedAsync(long stateRevision, WaitQueueEntry registration) =>
        (await store.GetAsync(job.Keys.StateKey, cancellationToken: registration.Lease.InternalLostToken)
            .ConfigureAwait(false))?.ModRevision == stateRevision;

    // Tries at least once even during shutdown or after the registration is lost, because a commit avoids repeating finished work.
    private async Task<bool> CommitAsync(JobState newState, long stateRevision, Transaction writes, WaitQueueEntry registration)
    {
        Transaction commit = Transaction.When([Compare.ModRevision(job.Keys.StateKey).Equal(stateRevision), .. writes.Compares])
            .Then([Operation.Put(job.Keys.StateKey, newState.Serialize(), null), .. writes.Success]);
        for (int commitAttempt = 1; ; commitAttempt++)
        {
            try
            {
                return await store.TryCommitAsync(commit, CancellationToken.None).ConfigureAwait(false) is null or { Succeeded: true };
            }
            catch (RaftKvException failure) when (TransientFailureClassifier.IsTransient(store, failure) && commitAttempt < CommitAttemptsMax)
            {
                await Task.Delay(CommitRetryInterval, StoreEnvironment.TimeProviderOf(store), CancellationToken.None)
                    .WaitAsync(registration.Lease.InternalLostToken)
                    .ConfigureAwait(false);
            }
        }
    }
}

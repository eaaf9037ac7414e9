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
    IKeyValueStore store, JobDefinition job, Func<JobRun, CancellationToken, Task> work, TimeProvider clock, ILogger logger)
{
    private const int CommitAttemptsMax = 10;
    private const int ErrorLengthMax = 500;

    private static readonly TimeSpan CommitRetryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan BackoffMax = TimeSpan.FromMinutes(5);

    /// <summary>After a failed attempt, completes when the next one may start.</summary>
    public Task? Backoff { get; private set; }

    /// <summary>Clears a backoff that has passed or is no longer needed. Returns whether a retry is due.</summary>
    public bool EndBackoff(JobState? state)
    {
        if (state?.Pending is null)
            Backoff = null;
        if (Backoff is not { IsCompleted: true })
            return false;
        Backoff = null;
        return true;
    }

    /// <param name="started">The stored state, with the due time as pending.</param>
    /// <param name="revision">The revision at which that state was stored.</param>
    /// <param name="registration">This replica's registration.</param>
    public async Task RunAsync(JobState started, long revision, WaitEntry registration)
    {
        JobRun run = new(started.Pending!.Value, revision);
        CancellationToken lost = registration.Lease.Lost;
        try
        {
            await work(run, lost).ConfigureAwait(false);
            Transaction writes = run.End();
            JobState completed = started.Complete(job.ScheduleOf(started), run.DueTime, clock.GetUtcNow());
            if (await CommitAsync(completed, revision, writes, registration).ConfigureAwait(false))
                JobLog.Completed(logger, job.Name, run.DueTime);
            else if (await IsCurrentAsync(revision, registration).ConfigureAwait(false))
                throw new InvalidOperationException("A condition of the transaction passed to CommitOnCompletion is false, so nothing was written.");
        }
        catch (OperationCanceledException) when (lost.IsCancellationRequested)
        {
            JobLog.Interrupted(logger, job.Name, run.DueTime);
        }
        catch (Exception failure)
        {
            await CommitAsync(Fail(started, run.DueTime, failure), revision, Transaction.Always(), registration).ConfigureAwait(false);
        }
        finally
        {
            run.End();
        }
    }

    private JobState Fail(JobState started, DateTimeOffset due, Exception failure)
    {
        TimeSpan backoff = Node.Threads.Backoff.Delay(TimeSpan.FromSeconds(1), BackoffMax, started.Failures + 1L);
        DateTimeOffset now = clock.GetUtcNow();
        Backoff = Task.Delay(backoff, clock, CancellationToken.None);
        JobLog.Failed(logger, job.Name, due, backoff, failure);
        string error = $"{failure.GetType().Name}: {failure.Message}";
        return started with
        {
            Failures = started.Failures + 1,
            RetryAt = now + backoff,
            LastFailure = new JobState.RunResult(due, now, string.Concat(error.EnumerateRunes().Take(ErrorLengthMax))),
        };
    }

    private async Task<bool> IsCurrentAsync(long revision, WaitEntry registration) =>
        (await store.GetAsync(job.StateKey, cancellationToken: registration.Lease.Ended).ConfigureAwait(false))?.ModRevision == revision;

    // Tries at least once even during shutdown or after the registration is lost, because a commit avoids repeating finished work.
    private async Task<bool> CommitAsync(JobState outcome, long revision, Transaction writes, WaitEntry registration)
    {
        Transaction commit = Transaction.When([Compare.ModRevision(job.StateKey).Equal(revision), .. writes.Compares])
            .Then([Operation.Put(job.StateKey, outcome.Write(), null), .. writes.Success]);
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await store.TryCommitAsync(commit, CancellationToken.None).ConfigureAwait(false) is null or { Succeeded: true };
            }
            catch (RaftKvException failure) when (TransientFailures.IsPassing(store, failure) && attempt < CommitAttemptsMax)
            {
                await Task.Delay(CommitRetryInterval, StoreEnvironment.TimeOf(store), CancellationToken.None).WaitAsync(registration.Lease.Ended)
                    .ConfigureAwait(false);
            }
        }
    }
}

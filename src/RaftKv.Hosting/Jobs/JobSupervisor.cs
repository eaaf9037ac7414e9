using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Node.Threads;

namespace RaftKv.Hosting.Jobs;

/// <summary>Calls a job's code, cancels it when it must end, and abandons it if it does not return.</summary>
/// <param name="store">The store.</param>
/// <param name="job">The job.</param>
/// <param name="work">The application's code.</param>
/// <param name="clock">The application's clock, for the timeout.</param>
/// <param name="logger">The log.</param>
internal sealed class JobSupervisor(
    IKeyValueStore store, JobDefinition job, Func<JobRun, CancellationToken, Task> work, TimeProvider clock, ILogger logger)
{
    private static readonly TimeSpan CancelGrace = TimeSpan.FromSeconds(5);

    // Longer, because an attempt that has lost its registration can still commit if no other replica has taken over.
    private static readonly TimeSpan LostGrace = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _timers = StoreEnvironment.TimeOf(store);

    /// <summary>Returns if the job's code has returned, and otherwise throws the reason why it has not.</summary>
    /// <param name="attempt">The attempt.</param>
    /// <param name="lease">The lease of this replica's registration.</param>
    /// <param name="observe">Receives the job's keys when they change during the attempt.</param>
    /// <param name="stopping">Canceled when the application stops.</param>
    public async Task RunAsync(JobAttempt attempt, HeldLease lease, Action<JobSnapshot> observe, CancellationToken stopping)
    {
        using CancellationTokenSource done = new();
        TaskCompletionSource lost = new();
        using CancellationTokenRegistration ending = lease.Ended.Register(() =>
        {
            attempt.Cancel();
            lost.SetResult();
        });
        Task expired = Task.Delay(job.Timeout ?? Timeout.InfiniteTimeSpan, clock, done.Token);
        Task fenced = WaitUntilFencedAsync(attempt.Run.FencingToken, observe, done.Token);
        attempt.Start(work, Scheduler.Of(_timers));
        Task first = await Task.WhenAny(attempt.Returned, lost.Task, expired, fenced).ConfigureAwait(false);
        done.Cancel();
        if (first != attempt.Returned)
            await CancelAsync(attempt, first == lost.Task ? LostGrace : CancelGrace, stopping).ConfigureAwait(false);

        Exception? failure = attempt.Returned.IsCompleted ? await attempt.Returned.ConfigureAwait(false) : new OperationCanceledException();
        if (first == fenced)
        {
            await fenced.ConfigureAwait(false);
            throw new OperationCanceledException("The run was canceled.", failure);
        }
        if (first == expired && failure is not null)
            throw new TimeoutException($"The run did not finish within its timeout of {job.Timeout:c}.", failure);
        if (failure is not null)
            ExceptionDispatchInfo.Throw(failure);
    }

    private async Task CancelAsync(JobAttempt attempt, TimeSpan grace, CancellationToken stopping)
    {
        attempt.Cancel();
        // During shutdown, the host decides how long the job may take.
        Task graceTimer = stopping.IsCancellationRequested ? attempt.Returned : Task.Delay(grace, _timers, CancellationToken.None);
        if (await Task.WhenAny(attempt.Returned, graceTimer).ConfigureAwait(false) != attempt.Returned)
            JobLog.Abandoned(logger, job.Name, attempt.Run.DueTime, grace);
    }

    // Returns when someone else has written or deleted the state, so that the attempt can no longer commit.
    private async Task WaitUntilFencedAsync(long fencingToken, Action<JobSnapshot> observe, CancellationToken done)
    {
        for (long seenRevision = fencingToken; !done.IsCancellationRequested;)
        {
            try
            {
                await ChangeWait.NextAsync(store, job.Keys.All, seenRevision, onlyDeletes: false, done).ConfigureAwait(false);
                JobSnapshot found = await JobSnapshot.ReadAsync(store, job.Keys, done).ConfigureAwait(false);
                observe(found);
                if (found.StateRevision != fencingToken)
                    return;
                seenRevision = found.Revision;
            }
            catch (RaftKvException)
            {
                // A short outage must not end the run. A lasting one ends the registration, and the scheduler reports it.
                await Task.Delay(RetryInterval, _timers, CancellationToken.None).ConfigureAwait(false);
            }
        }
    }
}

using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Node.Threads;

namespace RaftKv.Hosting.Jobs;

/// <summary>Calls a job's code, cancels it when it must end, and abandons it if it does not return.</summary>
/// <param name="store">The store.</param>
/// <param name="job">The job.</param>
/// <param name="runJob">The application's code.</param>
/// <param name="clock">The application's clock, for the timeout.</param>
/// <param name="logger">The log.</param>
internal sealed class JobAttemptSupervisor(
    IKeyValueStore store, JobDefinition job, Func<JobRun, CancellationToken, Task> runJob, TimeProvider clock, ILogger logger)
{
    private static readonly TimeSpan CancelGracePeriod = TimeSpan.FromSeconds(5);

    // Longer, because an attempt that has lost its registration can still commit if no other replica has taken over.
    private static readonly TimeSpan LeaseLostGracePeriod = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _storeClock = StoreEnvironment.TimeProviderOf(store);

    /// <summary>Returns if the job's code has returned, and otherwise throws the reason why it has not.</summary>
    /// <param name="attempt">The attempt.</param>
    /// <param name="lease">The lease of this replica's registration.</param>
    /// <param name="onJobKeysChanged">Receives the job's keys when they change during the attempt.</param>
    /// <param name="stoppingToken">Canceled when the application stops.</param>
    public async Task RunAsync(JobAttempt attempt, HeldLease lease, Action<JobKeysSnapshot> onJobKeysChanged, CancellationToken stoppingToken)
    {
        using CancellationTokenSource supervisionEnded = new();
        TaskCompletionSource leaseLost = new();
        using CancellationTokenRegistration leaseLostCallback = lease.InternalLostToken.Register(() =>
        {
            attempt.Cancel();
            leaseLost.SetResult();
        });
        Task timeoutTask = Task.Delay(job.Timeout ?? Timeout.InfiniteTimeSpan, clock, supervisionEnded.Token);
        Task fencedTask = WaitUntilFencedAsync(attempt.Run.FencingToken, onJobKeysChanged, supervisionEnded.Token);
        attempt.Start(runJob, Scheduler.FromTimeProvider(_storeClock));
        Task completedTask = await Task.WhenAny(attempt.Completion, leaseLost.Task, timeoutTask, fencedTask).ConfigureAwait(false);
        supervisionEnded.Cancel();
        if (completedTask != attempt.Completion)
            await CancelAttemptAndWaitAsync(
                attempt, completedTask == leaseLost.Task ? LeaseLostGracePeriod : CancelGracePeriod, stoppingToken).ConfigureAwait(false);

        Exception? failure = attempt.Completion.IsCompleted ? await attempt.Completion.ConfigureAwait(false) : new OperationCanceledException();
        if (completedTask == fencedTask)
        {
            await fencedTask.ConfigureAwait(false);
            throw new OperationCanceledException("The run was canceled.", failure);
        }
        if (completedTask == timeoutTask && failure is not null)
            throw new TimeoutException($"The run did not finish within its timeout of {job.Timeout:c}.", failure);
        if (failure is not null)
            ExceptionDispatchInfo.Throw(failure);
    }

    private async Task CancelAttemptAndWaitAsync(JobAttempt attempt, TimeSpan gracePeriod, CancellationToken stoppingToken)
    {
        attempt.Cancel();
        // During shutdown, the host decides how long the job may take.
        Task graceTimer = stoppingToken.IsCancellationRequested ? attempt.Completion : Task.Delay(gracePeriod, _storeClock, CancellationToken.None);
        if (await Task.WhenAny(attempt.Completion, graceTimer).ConfigureAwait(false) != attempt.Completion)
            JobLog.Abandoned(logger, job.Name, attempt.Run.DueTime, gracePeriod);
    }

    // Returns when someone else has written or deleted the state, so that the attempt can no longer commit.
    private async Task WaitUntilFencedAsync(long fencingToken, Action<JobKeysSnapshot> onJobKeysChanged, CancellationToken cancellationToken)
    {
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
            catch (RaftKvException)
            {
                // A short outage must not end the run. A lasting one ends the registration, and the scheduler reports it.
                await Task.Delay(RetryInterval, _storeClock, CancellationToken.None).ConfigureAwait(false);
            }
        }
    }
}

using Microsoft.Extensions.Logging;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Node.Telemetry;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Jobs;

/// <summary>
/// Schedules a job on one replica. Each replica registers with a reading of its clock, and the replica with the oldest registration runs the job.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="job">The job.</param>
/// <param name="replicaName">The name of this replica, for operators.</param>
/// <param name="runJob">The application's code.</param>
/// <param name="clock">The application's clock, for due times and backoff.</param>
/// <param name="logger">The log.</param>
internal sealed class JobScheduler(
    IKeyValueStore store, JobDefinition job, string replicaName, Func<JobRun, CancellationToken, Task> runJob, TimeProvider clock, ILogger logger)
{
    // The wall clock can jump while a timer runs, so it is read this often.
    private static readonly TimeSpan ClockPollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    // During a deployment, the stored schedule is that of the old version for a while.
    private static readonly TimeSpan ScheduleChangeTimeMax = TimeSpan.FromMinutes(10);

    private readonly TimeProvider _storeClock = StoreContext.Of(store).Clock;
    private readonly JobExecutor _executor = new(store, job, runJob, clock, logger);
    private readonly Lock _lock = new();
    private readonly StoreFailureLogFilter _logFilter = new(store);
    private volatile JobKeysSnapshot? _keysSnapshot;
    private volatile string? _unavailableReason;
    private volatile string? _scheduleCollision;
    private long? _scheduleDiffersSince;

    // When the host created this scheduler. Set to null once the job has a stored state, so that a job whose state is deleted restarts from the time
    // of the deletion.
    private (DateTimeOffset Time, long Timestamp)? _startedAt = (clock.GetUtcNow(), clock.GetTimestamp());

    public JobDefinition Job => job;

    public TimeProvider Clock => clock;

    /// <summary>The job's keys as this replica last saw them, or null if it has not read them.</summary>
    public JobKeysSnapshot? KeysSnapshot => _keysSnapshot;

    public JobState? State => _keysSnapshot?.State;

    /// <summary>Why this replica cannot take part in the job; null if it can.</summary>
    public string? UnavailableReason => _unavailableReason ?? _executor.StoreError;

    /// <summary>Describes another schedule that has long been in effect under the job's name; null if there is none.</summary>
    public string? ScheduleCollision => _scheduleCollision;

    /// <summary>Participates in the job until it is stopped. All failures are retried.</summary>
    /// <param name="drainingToken">After this token is canceled, no attempt starts, and the replica leaves as soon as it is idle.</param>
    /// <param name="stoppingToken">Also cancels the attempt in progress.</param>
    public async Task RunAsync(CancellationToken drainingToken, CancellationToken stoppingToken)
    {
        _executor.Probe = CoordinationServices.GetOrCreateFor(store).Probes.Current;
        TraceSuppressor.Suppress();
        // A job may be what frees space in a full store.
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.CleanupStep);
        LogSchedule();
        using CancellationTokenSource drainOrStopSource = CancellationTokenSource.CreateLinkedTokenSource(drainingToken, stoppingToken);
        for (RetryBackoff backoff = new(_storeClock); !drainingToken.IsCancellationRequested && !stoppingToken.IsCancellationRequested;)
        {
            try
            {
                WaitQueueEntry registration = await store.Services.RegisterOnceAsync(
                    job.Keys.ReplicaServiceName, EncodeRegistration(clock.GetUtcNow()), drainOrStopSource.Token).ConfigureAwait(false);
                await RunWhileRegisteredAsync(registration, drainingToken, stoppingToken).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (drainingToken.IsCancellationRequested || stoppingToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception failure)
            {
                ReportFailure(failure);
                await backoff.DelayAsync(drainOrStopSource.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private byte[] EncodeRegistration(DateTimeOffset clockTime) => KeyRange.ToUtf8($"{JobKeys.FormatTime(clockTime)} {replicaName}");

    private void LogSchedule()
    {
        ScheduleDefinition definition = job.Schedule.Definition;
        string dueTimes = job.Schedule.DescribeNextDueTimes(clock.GetUtcNow());
        JobLog.Scheduled(logger, job.Name, definition, dueTimes);
        // Without a question mark, Quartz itself rejects the expression, and other schedulers with six fields number the days as Cronos does.
        if (new CronSyntaxAnalyzer(definition.Cron ?? "") is { HasSecondsField: true, DependsOnWeekdayNumbering: true })
            JobLog.Ambiguous(logger, job.Name, definition.Cron, $"{CronSyntaxAnalyzer.WeekdayNumbering} Use names such as MON-FRI.");
    }

    // A read that an attempt began may return after the scheduler's next read.
    private void UpdateKeysSnapshotIfNewer(JobKeysSnapshot snapshot)
    {
        lock (_lock)
            _keysSnapshot = snapshot.Revision < _keysSnapshot?.Revision ? _keysSnapshot : snapshot;
    }

    private void CheckForScheduleCollision(JobState? state, int replicaCount)
    {
        bool differs = replicaCount > 1 && state is not null && state.Schedule != job.Schedule.Definition;
        _scheduleDiffersSince = differs ? _scheduleDiffersSince ?? clock.GetTimestamp() : null;
        if (_scheduleDiffersSince is not { } since)
            _scheduleCollision = null;
        else if (_scheduleCollision is null && clock.GetElapsedTime(since) > ScheduleChangeTimeMax)
        {
            _scheduleCollision = $"This replica has the schedule {job.Schedule.Definition}, but another one runs the job with {state!.Schedule}. "
                + "If that is another application, rename the job or call UseWorkPrefix. Otherwise finish the deployment.";
            JobLog.ScheduleCollides(logger, job.Name, _scheduleCollision);
        }
    }

    private void ReportFailure(Exception failure)
    {
        _unavailableReason = failure.Message;
        if (!_logFilter.ShouldLog(failure))
            return;
        if (TransientFailureClassifier.IsTransient(failure))
            JobLog.Unavailable(logger, job.Name, failure.Message);
        else
            JobLog.Blocked(logger, job.Name, failure);
    }

    private void ReportAvailable()
    {
        _unavailableReason = null;
        _logFilter.Reset();
    }

    private async Task RunWhileRegisteredAsync(WaitQueueEntry registration, CancellationToken drainingToken, CancellationToken stoppingToken)
    {
        try
        {
            registration.MarkAcquired();
            // Stopping cancels the job, but keeps the registration until the job has returned, so that no other replica starts meanwhile.
            using CancellationTokenRegistration stopCallback = stoppingToken.UnsafeRegister(
                static hold => ((WaitQueueEntry)hold!).NotifyStopping(), registration);
            JobStatePlanner planner = new(job, _storeClock);
            bool staysRegistered = true;
            while (staysRegistered && registration.IsHeld && !drainingToken.IsCancellationRequested)
                staysRegistered = await RunSchedulingStepAsync(registration, planner, drainingToken, stoppingToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (registration.EndedToken.IsCancellationRequested)
        {
            // The registration is lost, or the application stops.
        }
        finally
        {
            await registration.ReleaseAsync().ConfigureAwait(false);
        }
    }

    // Reads the job's keys, and then acts once or waits. Returns false to register again, behind the other replicas.
    private async Task<bool> RunSchedulingStepAsync(
        WaitQueueEntry registration, JobStatePlanner planner, CancellationToken drainingToken, CancellationToken stoppingToken)
    {
        CancellationToken leaseLostToken = registration.EndedToken;
        JobKeysSnapshot snapshot = await JobKeysSnapshot.ReadAsync(store, job.Keys, leaseLostToken).ConfigureAwait(false);
        _startedAt = snapshot.StateModRevision == 0 ? _startedAt : null;
        if (snapshot.UnreadableStateReason is { } stateProblem)
            throw new InvalidDataException(stateProblem);
        lock (_lock)
            _keysSnapshot = snapshot;
        (JobState? state, KeyValue[] replicas) = (snapshot.State, snapshot.ReplicaRegistrations);
        if (Array.Find(replicas, pair => pair.CreateRevision == registration.CreateRevision) is not { } ownRegistration)
            return false;
        if (_executor.TryEndBackoff(state) && replicas.Length > 1)
            return false;

        CheckForScheduleCollision(state, replicas.Length);
        DateTimeOffset now = clock.GetUtcNow();
        if (ownRegistration != replicas[0])
        {
            if (state is not null
                && (JobKeys.ParseLeadingTime(ownRegistration) is not { } publishedTime
                    || GetDueStatusAt(state, publishedTime) != GetDueStatusAt(state, now)))
            {
                Operation clockTimeUpdate = Operation.Put(
                    ownRegistration.Key, EncodeRegistration(now), new PutOptions { Lease = ownRegistration.Lease });
                await store.TransactAsync(
                    Transaction.When(registration.CreateRevisionGuard).Then(clockTimeUpdate), leaseLostToken).ConfigureAwait(false);
                return true;
            }
        }
        else if (_executor.RetryBackoffTask is null
            && planner.DecideNextState(
                state, now, replicas[1..].Select(JobKeys.ParseLeadingTime).OfType<DateTimeOffset>(), UptimeAt(now),
                snapshot.ManualTriggerDueTime) is { } nextState
            && !(snapshot.IsPaused && nextState.Unfinished is not null))
        {
            nextState = nextState with
            {
                Attempt = nextState.Unfinished is null ? null : new JobState.AttemptInfo(registration.CreateRevision, now, job.Timeout),
            };
            if (await TryStoreStateAsync(registration, snapshot, nextState).ConfigureAwait(false) is not { } revision || nextState.Unfinished is null)
                return true;
            return registration.IsHeld && !drainingToken.IsCancellationRequested
                && await _executor.RunAttemptAsync(nextState, revision, registration, UpdateKeysSnapshotIfNewer, drainingToken, stoppingToken)
                    .ConfigureAwait(false);
        }
        ReportAvailable();
        await WaitForChangeAsync(snapshot, now, planner, leaseLostToken, drainingToken).ConfigureAwait(false);
        return true;
    }

    // The time since the start, by the wall clock or the monotonic clock, whichever is less. The wall clock may be adjusted soon after the start.
    private TimeSpan UptimeAt(DateTimeOffset now) => _startedAt is var (time, timestamp)
        ? TimeSpan.FromTicks(Math.Max(0, Math.Min((now - time).Ticks, clock.GetElapsedTime(timestamp).Ticks)))
        : TimeSpan.Zero;

    // Returns the revision of the write, or null if the job has changed since it was read.
    private async Task<long?> TryStoreStateAsync(WaitQueueEntry registration, JobKeysSnapshot snapshot, JobState nextState)
    {
        Compare notPausedCondition = Compare.ModRevision(job.Keys.PausedKey).Less(snapshot.Revision + 1);
        Transaction change = Transaction.When(
            registration.CreateRevisionGuard, Compare.ModRevision(job.Keys.StateKey).Equal(snapshot.StateModRevision), notPausedCondition)
            .Then(Operation.Put(job.Keys.StateKey, nextState.Serialize(), null));
        TransactionResult result = await store.TransactAsync(change, registration.EndedToken).ConfigureAwait(false);
        if (!result.Succeeded)
            return null;
        UpdateKeysSnapshotIfNewer(snapshot with { State = nextState, StateModRevision = result.Revision, Revision = result.Revision });
        ReportAvailable();
        if (nextState.Cursor < snapshot.State?.Cursor)
            JobLog.Rewound(logger, job.Name, snapshot.State.Cursor, nextState.Cursor);
        return result.Revision;
    }

    // Reduces a clock reading to the two facts that the planner uses: which due time has passed, and whether the clock is far behind the cursor.
    private (DateTimeOffset? Due, bool IsBehind) GetDueStatusAt(JobState? state, DateTimeOffset clockTime) =>
        state is null
            ? default
            : (state.FindDueTime(job.EffectiveSchedule(state), clockTime, MissedRuns.RunOnce), state.IsCursorFarAheadOf(clockTime));

    // Returns when the job's keys or the result of GetDueStatusAt have changed, or a timeout has passed.
    private async Task WaitForChangeAsync(
        JobKeysSnapshot snapshot, DateTimeOffset evaluatedAt, JobStatePlanner planner, CancellationToken leaseLostToken,
        CancellationToken drainingToken)
    {
        JobState? state = snapshot.State;
        using CancellationTokenSource waitCancellation = CancellationTokenSource.CreateLinkedTokenSource(leaseLostToken, drainingToken);
        Task changeTask = KeyChangeWaiter.WaitForChangeAsync(
            store, job.Keys.AllKeys, snapshot.Revision, onlyDeletes: false, waitCancellation.Token).AsTask();
        Task wakeTask = Task.WhenAny(
            changeTask, _executor.RetryBackoffTask ?? changeTask,
            planner.IsWaitingForPeers ? Task.Delay(RetryInterval, _storeClock, CancellationToken.None) : changeTask);
        try
        {
            JobSchedule schedule = state is null ? job.Schedule : job.EffectiveSchedule(state);
            (DateTimeOffset?, bool) initialDueStatus = GetDueStatusAt(state, evaluatedAt);
            while (!wakeTask.IsCompleted)
            {
                CheckForScheduleCollision(state, snapshot.ReplicaRegistrations.Length);
                DateTimeOffset now = clock.GetUtcNow();
                TimeSpan delay = schedule.NextDueTime(now) - now is { } timeUntilDue && timeUntilDue < ClockPollInterval
                    ? timeUntilDue
                    : ClockPollInterval;
                Task delayTask = Task.Delay(TimeSpan.FromMilliseconds(Math.Ceiling(delay.TotalMilliseconds)), clock, CancellationToken.None);
                // The clock is read again after the timer is set, or a fake clock that advances in between would go unnoticed.
                if (GetDueStatusAt(state, clock.GetUtcNow()) != initialDueStatus)
                    break;
                await Task.WhenAny(wakeTask, delayTask).ConfigureAwait(false);
            }
        }
        finally
        {
            waitCancellation.Cancel();
            await changeTask.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        if (changeTask.IsFaulted)
            await changeTask.ConfigureAwait(false);
    }
}

using System.Buffers.Text;
using System.Globalization;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Jobs;

/// <summary>
/// Schedules a job on one replica. Each replica registers with a reading of its clock, and the replica with the oldest registration runs the job.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="job">The job.</param>
/// <param name="work">The application's code.</param>
/// <param name="clock">The application's clock, for due times and backoff.</param>
/// <param name="logger">The log.</param>
internal sealed class JobScheduler(
    IKeyValueStore store, JobDefinition job, Func<JobRun, CancellationToken, Task> work, TimeProvider clock, ILogger logger)
{
    // The wall clock can jump while a timer runs, so it is read this often.
    private static readonly TimeSpan ClockPollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _timers = StoreEnvironment.TimeOf(store);
    private readonly JobExecutor _executor = new(store, job, work, clock, logger);
    private volatile JobState? _state;
    private volatile string? _problem;

    // When the host created this scheduler. Set to null once the job has a stored state, so that a job whose state is deleted restarts from the time
    // of the deletion.
    private (DateTimeOffset Time, long Timestamp)? _start = (clock.GetUtcNow(), clock.GetTimestamp());

    public JobDefinition Job => job;

    public TimeProvider Clock => clock;

    /// <summary>The last state that this replica read, or null if it has read none.</summary>
    public JobState? State => _state;

    /// <summary>Why this replica cannot take part in the job; null if it can.</summary>
    public string? Problem => _problem;

    /// <summary>Participates in the job until it is stopped. All failures are retried.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                await RegisterAndServeAsync(stopping).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (stopping.IsCancellationRequested)
            {
                return;
            }
            catch (Exception failure)
            {
                Report(failure);
                await Task.Delay(RetryInterval, _timers, CancellationToken.None).WaitAsync(stopping)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private static byte[] Encode(DateTimeOffset reading) => KeyRange.Bytes(reading.ToString("O", CultureInfo.InvariantCulture));

    private static DateTimeOffset? ReadingOf(KeyValue replica) =>
        Utf8Parser.TryParse(replica.Value.Span, out DateTimeOffset reading, out _, 'O') ? reading : null;

    private void Report(Exception failure)
    {
        bool isOutage = TransientFailures.IsPassing(store, failure);
        if (isOutage && _problem is null)
            JobLog.Unavailable(logger, job.Name, failure.Message);
        else if (!isOutage && _problem != failure.Message)
            JobLog.Blocked(logger, job.Name, failure);
        _problem = failure.Message;
    }

    private async Task RegisterAndServeAsync(CancellationToken stopping)
    {
        WaitEntry registration = await store.Services.EnterAsync(job.Replicas, Encode(clock.GetUtcNow()), stopping).ConfigureAwait(false);
        try
        {
            registration.Monitor();
            // Stopping cancels the job, but keeps the registration until the job has returned, so that no other replica starts meanwhile.
            using CancellationTokenRegistration stop = stopping.UnsafeRegister(static lease => ((HeldLease)lease!).Tell(), registration.Lease);
            JobPlanner planner = new(job, _timers);
            bool stays = true;
            while (stays && registration.IsHeld)
                stays = await StepAsync(registration, planner).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (registration.Lease.Ended.IsCancellationRequested)
        {
            // The registration is lost, or the application stops.
        }
        finally
        {
            await registration.LeaveAsync().ConfigureAwait(false);
        }
    }

    // Reads the job's keys, and then acts once or waits. Returns false to register again, behind the other replicas.
    private async Task<bool> StepAsync(WaitEntry registration, JobPlanner planner)
    {
        CancellationToken ended = registration.Lease.Ended;
        RangeResult found = await store.RangeAsync(job.Keys, cancellationToken: ended).ConfigureAwait(false);
        KeyValue? stored = found.Items.FirstOrDefault(pair => pair.KeyText == job.StateKey);
        _start = stored is null ? _start : null;
        JobState? state = _state = stored is null ? null : JobState.Read(stored);
        KeyValue[] replicas = [.. found.Items.Where(ContenderKey.Is).OrderBy(static replica => replica.CreateRevision)];
        if (Array.Find(replicas, replica => replica.CreateRevision == registration.Revision) is not { } own)
            return false;
        if (_executor.EndBackoff(state) && replicas.Length > 1)
            return false;

        DateTimeOffset now = clock.GetUtcNow();
        if (own != replicas[0])
        {
            if (state is not null && (ReadingOf(own) is not { } published || Vote(state, published) != Vote(state, now)))
            {
                Operation publish = Operation.Put(own.Key, Encode(now), new PutOptions { Lease = own.Lease });
                await store.TransactAsync(Transaction.When(registration.Guard).Then(publish), ended).ConfigureAwait(false);
                return true;
            }
        }
        else if (_executor.Backoff is null
            && planner.Decide(state, now, replicas[1..].Select(ReadingOf).OfType<DateTimeOffset>(), AgeAt(now)) is { } next)
        {
            await ApplyAsync(registration, stored?.ModRevision ?? 0, state, next).ConfigureAwait(false);
            return true;
        }
        _problem = null;
        await WaitAsync(state, now, found.Revision, planner, ended).ConfigureAwait(false);
        return true;
    }

    // The time since the start, by the wall clock or the monotonic clock, whichever is less. The wall clock may be adjusted soon after the start.
    private TimeSpan AgeAt(DateTimeOffset now) => _start is var (time, timestamp)
        ? TimeSpan.FromTicks(Math.Max(0, Math.Min((now - time).Ticks, clock.GetElapsedTime(timestamp).Ticks)))
        : TimeSpan.Zero;

    private async Task ApplyAsync(WaitEntry registration, long revision, JobState? state, JobState next)
    {
        Transaction change = Transaction.When(registration.Guard, Compare.ModRevision(job.StateKey).Equal(revision))
            .Then(Operation.Put(job.StateKey, next.Write(), null));
        TransactionResult result = await store.TransactAsync(change, registration.Lease.Ended).ConfigureAwait(false);
        if (!result.Succeeded)
            return;
        (_state, _problem) = (next, null);
        if (next.Cursor < state?.Cursor)
            JobLog.Rewound(logger, job.Name, state.Cursor, next.Cursor);
        if (next.Pending is not null && registration.IsHeld)
            await _executor.RunAsync(next, result.Revision, registration).ConfigureAwait(false);
    }

    // Reduces a clock reading to the two facts that the planner uses: which due time has passed, and whether the clock is far behind the cursor.
    private (DateTimeOffset? Due, bool IsBehind) Vote(JobState? state, DateTimeOffset reading) =>
        state is null ? default : (state.FindDue(job.ScheduleOf(state), reading, MissedRuns.RunOnce), state.IsAheadOf(reading));

    // Returns when the job's keys or the result of Vote have changed, or a timeout has passed.
    private async Task WaitAsync(JobState? state, DateTimeOffset since, long revision, JobPlanner planner, CancellationToken ended)
    {
        using CancellationTokenSource done = CancellationTokenSource.CreateLinkedTokenSource(ended);
        Task changed = ChangeWait.NextAsync(store, job.Keys, revision, onlyDeletes: false, done.Token).AsTask();
        Task woken = Task.WhenAny(
            changed, _executor.Backoff ?? changed, planner.WaitsForPeers ? Task.Delay(RetryInterval, _timers, CancellationToken.None) : changed);
        try
        {
            JobSchedule schedule = state is null ? job.Schedule : job.ScheduleOf(state);
            (DateTimeOffset?, bool) vote = Vote(state, since);
            while (!woken.IsCompleted)
            {
                DateTimeOffset now = clock.GetUtcNow();
                TimeSpan delay = schedule.Next(now) - now is { } left && left < ClockPollInterval ? left : ClockPollInterval;
                Task tick = Task.Delay(TimeSpan.FromMilliseconds(Math.Ceiling(delay.TotalMilliseconds)), clock, CancellationToken.None);
                // The clock is read again after the timer is set, or a fake clock that advances in between would go unnoticed.
                if (Vote(state, clock.GetUtcNow()) != vote)
                    break;
                await Task.WhenAny(woken, tick).ConfigureAwait(false);
            }
        }
        finally
        {
            done.Cancel();
            await changed.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        if (changed.IsFaulted)
            await changed.ConfigureAwait(false);
    }
}

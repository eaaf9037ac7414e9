using System.Collections.Concurrent;
using System.Runtime.ExceptionServices;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Node.Threads;

namespace RaftKv.Hosting.Running;

/// <summary>Calls a job, a queue handler or a partition's worker, commits its completion, and decides the outcome. It is thread-safe.</summary>
/// <param name="store">The store.</param>
/// <param name="probeKey">A key that the work may read and write.</param>
/// <param name="timeout">How long the code may run, or null.</param>
/// <param name="timeoutMessage">The error after that time.</param>
/// <param name="clock">The application's clock, for the timeout.</param>
internal sealed class AttemptSupervisor(IKeyValueStore store, KeyRange probeKey, TimeSpan? timeout, string timeoutMessage, TimeProvider clock)
{
    /// <summary>How long canceled code may take to return. After that, the replica continues without it.</summary>
    public static readonly TimeSpan CancellationGracePeriod = TimeSpan.FromSeconds(5);

    // The work itself can cause some of the store's errors, such as a timeout. While the store responds, they are excused only this often.
    private const int CommitTriesMax = 10;
    private const int UnconfirmedOutagesMax = 3;
    private const int TrackedWorkMax = 10_000;

    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(30);

    private readonly TimeProvider _storeClock = StoreContext.Of(store).Clock;
    private readonly ConcurrentDictionary<SupervisedAttempt, long> _startTimestamps = new();

    // How often in a row the work has failed with an error of the store that no probe has confirmed.
    private readonly ConcurrentDictionary<string, int> _unconfirmedOutagesByWorkId = new();

    /// <summary>The attempts in progress, oldest first.</summary>
    public (SupervisedAttempt Attempt, TimeSpan Age)[] Attempts =>
        [.. _startTimestamps.Select(entry => (entry.Key, Age: clock.GetElapsedTime(entry.Value))).OrderByDescending(static entry => entry.Age)];

    /// <param name="attempt">The attempt.</param>
    /// <param name="probe">The back-off that the process shares.</param>
    /// <param name="onOutage">Logs the first failure of an outage.</param>
    /// <param name="drainingToken">Ends a wait for the store that would only lead to another attempt.</param>
    /// <returns>The outcome. After a failure of the store, the call returns when another attempt can succeed.</returns>
    public async Task<AttemptOutcome> RunAsync(SupervisedAttempt attempt, StoreProbe probe, Action<string> onOutage, CancellationToken drainingToken)
    {
        // The application's own writes must not use the reserve.
        using ReservedSpaceAccessScope? noReserveScope =
            ReservedSpaceAccessScope.CurrentReason == ReservedSpaceAccessReason.None ? null : new(ReservedSpaceAccessReason.None);
        _startTimestamps[attempt] = clock.GetTimestamp();
        _unconfirmedOutagesByWorkId.TryRemove(attempt.WorkId, out int unconfirmedOutages);
        CallEnding ending = CallEnding.ByItself;
        try
        {
            (ending, Exception? callFailure) = await CallAsync(attempt).ConfigureAwait(false);
            if (callFailure is not null)
                ExceptionDispatchInfo.Throw(callFailure);
            await CommitAsync(attempt, ReportOutage).ConfigureAwait(false);
            return default;
        }
        catch (Exception failure)
        {
            QueueTracing.RecordFailure(attempt.Span, failure);
            if (ending == CallEnding.Fenced || failure is AttemptFencedException || !attempt.Hold.IsHeld)
                return new AttemptOutcome(failure);
            // Code that follows the host's own token ends before this replica cancels it.
            if (failure is OperationCanceledException && drainingToken.IsCancellationRequested)
                return new AttemptOutcome(failure);
            if (ending == CallEnding.TimedOut)
                return await RespondsAsync(probe).ConfigureAwait(false) ? AttemptOutcome.Failed(failure, null, addsRootCause: false) : new(failure);
            if (AttemptOutcome.CausesOf(failure).FirstOrDefault(cause => TransientFailureClassifier.IsOutage(cause)) is not { } storeFailure)
                return AttemptOutcome.Failed(failure, attempt.Span);
            ReportOutage(storeFailure);
            if (await WaitForStoreAsync(attempt, probe, unconfirmedOutages, drainingToken).ConfigureAwait(false))
                return new AttemptOutcome(failure);
            if (unconfirmedOutages >= UnconfirmedOutagesMax && !IsNeverCausedByWork(storeFailure))
                return AttemptOutcome.Failed(failure, attempt.Span);
            if (_unconfirmedOutagesByWorkId.Count >= TrackedWorkMax)
                _unconfirmedOutagesByWorkId.Clear();
            _unconfirmedOutagesByWorkId[attempt.WorkId] = unconfirmedOutages + 1;
            return new AttemptOutcome(failure);
        }
        finally
        {
            attempt.Writes.Seal();
            _startTimestamps.TryRemove(attempt, out _);
        }

        void ReportOutage(Exception storeFailure)
        {
            attempt.StoreError = storeFailure.Message;
            if (probe.RecordFailure())
                onOutage(storeFailure.Message);
        }
    }

    private static bool IsNeverCausedByWork(Exception storeFailure) =>
        storeFailure is RaftKvException { Error: RaftKvError.NoSpace or RaftKvError.NoLeader };

    private async Task<(CallEnding Ending, Exception? Failure)> CallAsync(SupervisedAttempt attempt)
    {
        using CancellationTokenSource supervisionEnded = new();
        TaskCompletionSource holdLost = new();
        using CancellationTokenRegistration lostRegistration = attempt.Hold.EndedToken.Register(() =>
        {
            attempt.Cancel();
            holdLost.SetResult();
        });
        Task? timeoutTask = timeout is { } limit ? Task.Delay(limit, clock, supervisionEnded.Token) : null;
        Task? fencedTask = attempt.WaitUntilFenced?.Invoke(supervisionEnded.Token);
        Task<(Exception?, bool)> call = StartCall(attempt);
        Task first = await Task.WhenAny(call, holdLost.Task, timeoutTask ?? call, fencedTask ?? call).ConfigureAwait(false);
        if (first != call)
        {
            attempt.Cancel();
            TimeSpan gracePeriod = first == holdLost.Task ? attempt.GracePeriodAfterLoss() : CancellationGracePeriod;
            Task graceTask = Task.Delay(gracePeriod, _storeClock, supervisionEnded.Token);
            // A timeout also limits a longer grace period.
            if (timeoutTask is not null && await Task.WhenAny(call, graceTask, timeoutTask).ConfigureAwait(false) == timeoutTask)
                graceTask = Task.Delay(gracePeriod = CancellationGracePeriod, _storeClock, supervisionEnded.Token);
            if (await Task.WhenAny(call, graceTask).ConfigureAwait(false) != call)
                attempt.OnAbandoned(gracePeriod);
        }
        bool hasTimedOut = timeoutTask is { IsCompleted: true };
        supervisionEnded.Cancel();
        (Exception? failure, bool wasCanceled) = call.IsCompleted ? await call.ConfigureAwait(false) : (new OperationCanceledException(), true);
        // Code that returns after a cancellation may have done only part of its work.
        bool hasFinishedAtShutdown = attempt.IsMarkedFinished?.Invoke() == true && attempt.Hold.IsHeldWhileStopping && !hasTimedOut;
        if (wasCanceled && !hasFinishedAtShutdown && first != timeoutTask)
            failure ??= new OperationCanceledException();
        return first == timeoutTask ? (CallEnding.TimedOut, new TimeoutException(timeoutMessage, failure))
            : first == fencedTask ? (CallEnding.Fenced, fencedTask.Exception?.InnerException ?? failure ?? new OperationCanceledException())
            : (CallEnding.ByItself, failure);
    }

    // The call has its own pool thread, so that code that blocks can be abandoned too.
    private Task<(Exception? Failure, bool WasCanceled)> StartCall(SupervisedAttempt attempt)
    {
        TaskCompletionSource<(Exception?, bool)> completion = new();
        ExecutionContext? context = ExecutionContext.Capture();
        Scheduler.FromTimeProvider(_storeClock).Post(() => _ = InvokeAsync());
        return completion.Task;

        async Task InvokeAsync()
        {
            if (context is not null)
                ExecutionContext.Restore(context);
            GuardedActivity.Current = attempt.Span;
            Exception? failure = null;
            try
            {
                attempt.Token.ThrowIfCancellationRequested();
                await attempt.Call(attempt.Token).ConfigureAwait(false);
            }
            catch (Exception thrown)
            {
                failure = thrown;
            }
            completion.SetResult((failure, attempt.Token.IsCancellationRequested));
        }
    }

    // A completion is fenced, so a commit with an unknown outcome can be sent again. That saves running the code again.
    private async Task CommitAsync(SupervisedAttempt attempt, Action<Exception> reportOutage)
    {
        RetryBackoff? backoff = null;
        for (int tries = 1; ; tries++)
        {
            try
            {
                await attempt.Writes.CommitAsync(store, attempt.TryComplete).ConfigureAwait(false);
                return;
            }
            catch (RaftKvException failure) when (TransientFailureClassifier.IsOutage(failure) && attempt.Hold.IsHeld
                && (tries < CommitTriesMax || IsNeverCausedByWork(failure)))
            {
                reportOutage(failure);
                await (backoff ??= new RetryBackoff(_storeClock)).DelayAsync(attempt.Hold.EndedToken).ConfigureAwait(false);
            }
        }
    }

    // Code that waits for the store during an outage runs into its timeout.
    private async Task<bool> RespondsAsync(StoreProbe probe)
    {
        Task<bool> response = probe.SendAsync(probeKey);
        Task tooLate = Task.Delay(StoreProbe.RetryInterval, _storeClock, CancellationToken.None);
        return await Task.WhenAny(response, tooLate).ConfigureAwait(false) == response && await response.ConfigureAwait(false);
    }

    // The work stays held meanwhile, so that nobody else runs into the same error. Returns false if no probe has confirmed an outage.
    private async Task<bool> WaitForStoreAsync(SupervisedAttempt attempt, StoreProbe probe, int unconfirmedOutages, CancellationToken drainingToken)
    {
        using CancellationTokenSource cancellation =
            CancellationTokenSource.CreateLinkedTokenSource(attempt.Hold.EndedToken, drainingToken);
        bool isConfirmed = false;
        try
        {
            while (!await probe.JoinNextAsync(probeKey, StoreProbe.RetryInterval, needsSpace: true).WaitAsync(cancellation.Token)
                .ConfigureAwait(false))
                isConfirmed = true;
            if (!isConfirmed && unconfirmedOutages > 0)
            {
                TimeSpan pause = Backoff.DelayAfterFailures(StoreProbe.RetryInterval, PauseMax, unconfirmedOutages);
                await Task.Delay(pause, _storeClock, CancellationToken.None).WaitAsync(cancellation.Token).ConfigureAwait(false);
            }
            return isConfirmed;
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            return true;
        }
    }

    private enum CallEnding
    {
        ByItself,
        TimedOut,
        Fenced,
    }

    /// <summary>Thrown by <see cref="SupervisedAttempt.TryComplete"/> if the attempt can no longer commit.</summary>
    internal sealed class AttemptFencedException() : OperationCanceledException("The attempt was canceled, or its completion is already stored.");
}

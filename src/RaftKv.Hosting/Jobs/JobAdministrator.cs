using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Jobs;

/// <summary>What an operator can do with jobs. The operations only read and write keys, so they work on a member and through a client.</summary>
internal sealed class JobAdministrator(IKeyValueStore store, TimeProvider clock, string prefix = JobKeys.RootPrefix)
{
    private const int ListedKeysMax = 5000;
    private const int ChangeAttemptsMax = 10;

    /// <summary>Lists the jobs from one member's copy, which works without a leader.</summary>
    public async Task<JobList> ListAsync(Func<KeyValue, bool>? isVisible, CancellationToken cancellationToken)
    {
        RangeOptions localReadOptions = new() { Serializable = true, Limit = ListedKeysMax };
        RangeResult rangeResult = await store.RangeAsync(
            KeyRange.Prefix(prefix), localReadOptions, cancellationToken).ConfigureAwait(false);
        DateTimeOffset now = clock.GetUtcNow();
        IEnumerable<JobStatus> jobs = rangeResult.Items.Where(pair => isVisible?.Invoke(pair) ?? true)
            .GroupBy(pair => pair.KeyText[prefix.Length..].Split('/')[0]).Where(static pairs => !KeyTextDecoder.HasEscapedBytes(pairs.Key))
            .Select(pairs => new JobKeysSnapshot(new JobKeys(pairs.Key, prefix), [.. pairs], rangeResult.Revision))
            .Where(static job => job.StateModRevision != 0).Select(job => job.ToStatus(job.FindSchedule(), now));
        return new JobList([.. jobs], rangeResult.More);
    }

    /// <summary>Keeps attempts from starting. An attempt in progress continues.</summary>
    public Task<JobOperationResult> PauseAsync(string name, CancellationToken cancellationToken) =>
        PlanAndCommitAsync(name, PlanPause, cancellationToken);

    /// <summary>Ends a pause. Its due times count as missed.</summary>
    public Task<JobOperationResult> ResumeAsync(string name, CancellationToken cancellationToken) => PlanAndCommitAsync(
        name, job => CreateAcceptedPlan(Transaction.Always(Operation.Delete(job.Keys.PausedKey)), $"The job '{name}' is resumed."),
        cancellationToken);

    /// <summary>Requests one extra run. If a failed run is waiting for its retry, starts that retry instead.</summary>
    public Task<JobOperationResult> RunNowAsync(string name, CancellationToken cancellationToken) =>
        PlanAndCommitAsync(name, PlanExtraRun, cancellationToken);

    /// <summary>Cancels the attempt in progress, which can then no longer commit. The same due time starts again.</summary>
    /// <param name="name">The job's name.</param>
    /// <param name="fencingToken">The attempt that the operator has seen, or null for the current one.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<JobOperationResult> CancelRunAsync(string name, long? fencingToken, CancellationToken cancellationToken) =>
        PlanAndCommitAsync(name, job => PlanCancel(job, fencingToken ??= job.StateModRevision), cancellationToken);

    /// <summary>Gives up the run that is in progress or waits for its retry. Later due times still run.</summary>
    public Task<JobOperationResult> SkipRunAsync(string name, CancellationToken cancellationToken)
    {
        DateTimeOffset? dueTime = null;
        return PlanAndCommitAsync(name, job => PlanSkip(job, dueTime ??= job.State?.Unfinished), cancellationToken);
    }

    /// <summary>Deletes a job that no replica has registered.</summary>
    public Task<JobOperationResult> RemoveAsync(string name, CancellationToken cancellationToken) =>
        PlanAndCommitAsync(name, PlanRemoval, cancellationToken);

    private static JobChangePlan PlanPause(JobKeysSnapshot job) => CreateAcceptedPlan(
        Transaction.Always(Operation.Put(job.Keys.PausedKey, "")),
        $"The job '{job.Keys.Name}' is paused.{(job.IsRunning ? " The run in progress continues unless you cancel it." : "")}");

    private JobChangePlan PlanExtraRun(JobKeysSnapshot job)
    {
        string name = job.Keys.Name;
        if (job.ReplicaRegistrations.Length == 0)
            return CreateRefusedPlan($"No replica has the job '{name}', so it cannot run. Start a replica that registers it.");
        if (job.State is not { } state)
            return CreateRefusedPlan(job.UnreadableStateReason ?? $"The job '{name}' is still starting. Try again.");
        if (job.IsPaused)
            return CreateRefusedPlan($"The job '{name}' is paused. Resume it first.");
        if (state.NextRetry is not null)
            return CreateAcceptedPlan(CreateStateUpdate(job, state.WithRetryTime(null)), $"The failed run of the job '{name}' is retried now.");
        if (job.ManualTriggerDueTime is not null)
            return CreateAcceptedPlan(null, $"An extra run of the job '{name}' is already requested.");
        return CreateAcceptedPlan(
            Transaction.When(
                Compare.ModRevision(job.Keys.ManualTriggerKey).Equal(0), Compare.ModRevision(job.Keys.StateKey).Equal(job.StateModRevision))
                .Then(Operation.Put(job.Keys.ManualTriggerKey, JobKeys.FormatTime(ChooseUniqueDueTime(state, job.FindSchedule())))),
            $"The job '{name}' runs {(state.Unfinished is null ? "now" : "after the run in progress")}.");
    }

    // Jobs use the due time as an idempotency key, so an extra run needs one of its own, even if the clock is coarse or stands still.
    private DateTimeOffset ChooseUniqueDueTime(JobState state, JobSchedule? schedule)
    {
        DateTimeOffset dueTime = clock.GetUtcNow();
        if (state.LastRun?.DueTime is { } lastDueTime && lastDueTime >= dueTime && lastDueTime - dueTime < JobState.ClockSkewTolerance)
            dueTime = lastDueTime.AddMilliseconds(1);
        return schedule?.NextDueTime(dueTime.AddTicks(-1)) == dueTime ? dueTime.AddMilliseconds(1) : dueTime;
    }

    private static JobChangePlan PlanCancel(JobKeysSnapshot job, long fencingToken)
    {
        if (!job.IsRunning)
            return CreateRefusedPlan(job.UnreadableStateReason ?? $"The job '{job.Keys.Name}' has no run in progress.");
        if (job.StateModRevision != fencingToken)
            return CreateRefusedPlan($"That run of the job '{job.Keys.Name}' has already ended, and another one is in progress.");
        return CreateAcceptedPlan(
            CreateStateUpdate(job, job.State! with { Attempt = null }),
            $"The run of the job '{job.Keys.Name}' is canceled. It starts again{(job.IsPaused ? " when you resume the job" : "")}.");
    }

    private static JobChangePlan PlanSkip(JobKeysSnapshot job, DateTimeOffset? dueTime)
    {
        if (job.State is not { Unfinished: not null } state || state.Unfinished != dueTime)
            return CreateRefusedPlan(job.UnreadableStateReason ?? $"The job '{job.Keys.Name}' has no unfinished run.");
        Transaction write = CreateStateUpdate(job, state with
        {
            Cursor = state.Pending ?? state.Cursor, Pending = null, Triggered = null, RetryAt = null, Attempt = null, Failures = 0,
        });
        return CreateAcceptedPlan(
            state.Pending is null ? write.Then(Operation.Delete(job.Keys.ManualTriggerKey)) : write,
            $"The run of the job '{job.Keys.Name}' for {dueTime:u} is given up.");
    }

    private static JobChangePlan PlanRemoval(JobKeysSnapshot job) => job.ReplicaRegistrations.Length > 0
        ? CreateRefusedPlan(
            $"A replica still has the job '{job.Keys.Name}', and would create it again. Remove the call to AddJob first, or pause the job.")
        : CreateAcceptedPlan(
            Transaction.When(Compare.ModRevision(job.Keys.AllKeys).Less(job.Revision + 1)).Then(Operation.Delete(job.Keys.AllKeys)),
            $"The job '{job.Keys.Name}' is removed.");

    private static Transaction CreateStateUpdate(JobKeysSnapshot job, JobState state) =>
        Transaction.When(Compare.ModRevision(job.Keys.StateKey).Equal(job.StateModRevision)).Then(
            Operation.Put(job.Keys.StateKey, state.Serialize(), null));

    private static JobChangePlan CreateAcceptedPlan(Transaction? write, string message) => new(write, new(JobOperationOutcome.Done, message));

    private static JobChangePlan CreateRefusedPlan(string reason) => new(null, new JobOperationResult(JobOperationOutcome.Refused, reason));

    private async Task<JobOperationResult> PlanAndCommitAsync(
        string name, Func<JobKeysSnapshot, JobChangePlan> createPlan, CancellationToken cancellationToken)
    {
        // Jobs run on a full store, so an operator must be able to control them there.
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.CleanupStep);
        for (int attempt = 0; attempt < ChangeAttemptsMax; attempt++)
        {
            JobKeysSnapshot job = await JobKeysSnapshot.ReadAsync(store, new JobKeys(name, prefix), cancellationToken).ConfigureAwait(false);
            if (!job.Exists || name.Contains('/', StringComparison.Ordinal))
                return new JobOperationResult(JobOperationOutcome.NotFound, $"There is no job named '{name}'.");
            JobChangePlan plan = createPlan(job);
            if (plan.WriteTransaction is null
                || await store.TryCommitAsync(plan.WriteTransaction, cancellationToken).ConfigureAwait(false) is null or { Succeeded: true })
                return plan.Result;
        }
        return new JobOperationResult(
            JobOperationOutcome.Refused, $"The job '{name}' kept changing during the operation, so nothing was done. Try again.");
    }

    private sealed record JobChangePlan(Transaction? WriteTransaction, JobOperationResult Result);
}

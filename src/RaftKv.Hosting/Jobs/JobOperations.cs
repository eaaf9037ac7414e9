using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Jobs;

/// <summary>What an operator can do with jobs. The operations only read and write keys, so they work on a member and through a client.</summary>
internal sealed class JobOperations(IKeyValueStore store, TimeProvider clock)
{
    private const int KeysMax = 5000;
    private const int AttemptsMax = 10;

    /// <summary>Lists the jobs from one member's copy, which works without a leader.</summary>
    public async Task<JobList> ListAsync(Func<KeyValue, bool>? isVisible, CancellationToken cancellationToken)
    {
        RangeOptions localRead = new() { Serializable = true, Limit = KeysMax };
        RangeResult found = await store.RangeAsync(KeyRange.Prefix(JobKeys.Root), localRead, cancellationToken).ConfigureAwait(false);
        DateTimeOffset now = clock.GetUtcNow();
        IEnumerable<JobStatus> jobs = found.Items.Where(pair => isVisible?.Invoke(pair) ?? true)
            .GroupBy(static pair => pair.KeyText[JobKeys.Root.Length..].Split('/')[0])
            .Select(pairs => new JobSnapshot(new JobKeys(pairs.Key), [.. pairs], found.Revision))
            .Where(static job => job.StateRevision != 0).Select(job => job.Describe(job.FindSchedule(), now));
        return new JobList([.. jobs], found.More);
    }

    /// <summary>Keeps attempts from starting. An attempt in progress continues.</summary>
    public Task<JobChange> PauseAsync(string name, CancellationToken cancellationToken) => ChangeAsync(name, PlanPause, cancellationToken);

    /// <summary>Ends a pause. Its due times count as missed.</summary>
    public Task<JobChange> ResumeAsync(string name, CancellationToken cancellationToken) => ChangeAsync(
        name, job => Done(Transaction.Always(Operation.Delete(job.Keys.Paused)), $"The job '{name}' is resumed."), cancellationToken);

    /// <summary>Requests one extra run. If a failed run is waiting for its retry, starts that retry instead.</summary>
    public Task<JobChange> RunNowAsync(string name, CancellationToken cancellationToken) => ChangeAsync(name, PlanRun, cancellationToken);

    /// <summary>Cancels the attempt in progress, which can then no longer commit. The same due time starts again.</summary>
    /// <param name="name">The job's name.</param>
    /// <param name="fencingToken">The attempt that the operator has seen, or null for the current one.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<JobChange> CancelRunAsync(string name, long? fencingToken, CancellationToken cancellationToken) =>
        ChangeAsync(name, job => PlanCancel(job, fencingToken ??= job.StateRevision), cancellationToken);

    /// <summary>Deletes a job that no replica has registered.</summary>
    public Task<JobChange> RemoveAsync(string name, CancellationToken cancellationToken) => ChangeAsync(name, PlanRemoval, cancellationToken);

    private static Plan PlanPause(JobSnapshot job) => Done(
        Transaction.Always(Operation.Put(job.Keys.Paused, "")),
        $"The job '{job.Keys.Name}' is paused.{(job.IsRunning ? " The run in progress continues unless you cancel it." : "")}",
        job.OldReplicas == 0 ? null : $"{DescribeOldReplicas(job)} An old replica will ignore the pause, and may run the job.");

    private Plan PlanRun(JobSnapshot job)
    {
        string name = job.Keys.Name;
        if (job.Replicas.Length == 0)
            return Refuse($"No replica has the job '{name}', so it cannot run. Start a replica that registers it.");
        if (job.State is not { } state)
            return Refuse(job.Problem ?? $"The job '{name}' is still starting. Try again.");
        if (job.IsPaused)
            return Refuse($"The job '{name}' is paused. Resume it first.");
        if (job.HasOldRunner)
            return Refuse($"An old replica, with RaftKv 0.3, runs the job '{name}', and would ignore the request. Upgrade that replica first.");
        string? notice = job.OldReplicas == 0 ? null : $"{DescribeOldReplicas(job)} If an old replica takes over, it will ignore the request.";
        if (state.NextRetry is not null)
            return Done(Replace(job, state.WithRetry(null)), $"The failed run of the job '{name}' is retried now.", notice);
        if (job.Trigger is not null)
            return Done(null, $"An extra run of the job '{name}' is already requested.", notice);
        return Done(
            Transaction.When(Compare.ModRevision(job.Keys.Trigger).Equal(0), Compare.ModRevision(job.Keys.State).Equal(job.StateRevision))
                .Then(Operation.Put(job.Keys.Trigger, JobKeys.Format(ChooseDueTime(state, job.FindSchedule())))),
            $"The job '{name}' runs {(state.Unfinished is null ? "now" : "after the run in progress")}.", notice);
    }

    // Jobs use the due time as an idempotency key, so an extra run needs one of its own, even if the clock is coarse or stands still.
    private DateTimeOffset ChooseDueTime(JobState state, JobSchedule? schedule)
    {
        DateTimeOffset due = clock.GetUtcNow();
        if (state.LastRun?.DueTime is { } last && last >= due && last - due < JobState.ClockTolerance)
            due = last.AddMilliseconds(1);
        return schedule?.Next(due.AddTicks(-1)) == due ? due.AddMilliseconds(1) : due;
    }

    private static Plan PlanCancel(JobSnapshot job, long fencingToken)
    {
        if (!job.IsRunning)
            return Refuse(job.Problem ?? $"The job '{job.Keys.Name}' has no run in progress.");
        if (job.StateRevision != fencingToken)
            return Refuse($"That run of the job '{job.Keys.Name}' has already ended, and another one is in progress.");
        Transaction fence = Replace(job, job.State! with { Attempt = null });
        string message = $"The run of the job '{job.Keys.Name}' is canceled. It starts again{(job.IsPaused ? " when you resume the job" : "")}.";
        if (!job.HasOldRunner)
            return Done(fence, message);
        // Release 0.3 cancels its token only when it loses its registration.
        return Done(
            fence.Then(Operation.Delete(KeyRange.Single(job.Replicas[0].Key))), message,
            "An old replica, with RaftKv 0.3, has the run. The next attempt may start before that replica notices. "
            + "If the run ignores its cancellation token, that replica does not run the job again until you restart it.");
    }

    private static Plan PlanRemoval(JobSnapshot job) => job.Replicas.Length > 0
        ? Refuse($"A replica still has the job '{job.Keys.Name}', and would create it again. Remove the call to AddJob first, or pause the job.")
        : Done(
            Transaction.When(Compare.ModRevision(job.Keys.All).Less(job.Revision + 1)).Then(Operation.Delete(job.Keys.All)),
            $"The job '{job.Keys.Name}' is removed.");

    private static string DescribeOldReplicas(JobSnapshot job) =>
        $"RaftKv 0.3 runs on {job.OldReplicas} of the job's {job.Replicas.Length} replicas.";

    private static Transaction Replace(JobSnapshot job, JobState state) =>
        Transaction.When(Compare.ModRevision(job.Keys.State).Equal(job.StateRevision)).Then(Operation.Put(job.Keys.State, state.Write(), null));

    private static Plan Done(Transaction? write, string message, string? notice = null) => new(write, new(JobChangeOutcome.Done, message, notice));

    private static Plan Refuse(string reason) => new(null, new JobChange(JobChangeOutcome.Refused, reason));

    private async Task<JobChange> ChangeAsync(string name, Func<JobSnapshot, Plan> decide, CancellationToken cancellationToken)
    {
        for (int attempt = 0; attempt < AttemptsMax; attempt++)
        {
            JobSnapshot job = await JobSnapshot.ReadAsync(store, new JobKeys(name), cancellationToken).ConfigureAwait(false);
            if (!job.Exists || name.Contains('/', StringComparison.Ordinal))
                return new JobChange(JobChangeOutcome.NotFound, $"There is no job named '{name}'.");
            Plan plan = decide(job);
            if (plan.Write is null || await store.TryCommitAsync(plan.Write, cancellationToken).ConfigureAwait(false) is null or { Succeeded: true })
                return plan.Result;
        }
        return new JobChange(JobChangeOutcome.Refused, $"The job '{name}' kept changing during the operation, so nothing was done. Try again.");
    }

    private sealed record Plan(Transaction? Write, JobChange Result);
}

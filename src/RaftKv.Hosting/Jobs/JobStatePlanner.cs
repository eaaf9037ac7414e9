using RaftKv.Coordination;

namespace RaftKv.Hosting.Jobs;

/// <summary>Decides the next change of a job's state, on the replica that runs the job. Each registration gets a new instance.</summary>
/// <remarks>
/// A time counts as passed when a majority of the replicas' clocks have reached it. The other replicas publish a new clock reading whenever it would
/// change the decision, so an old reading is still valid.
/// </remarks>
/// <param name="job">The job.</param>
/// <param name="storeClock">The store's clock, which runs even if the application's clock is a fake.</param>
internal sealed class JobStatePlanner(JobDefinition job, TimeProvider storeClock)
{
    private readonly MajorityWallClock _wallClock = new(storeClock);
    private DateTimeOffset? _scheduleChangedAt;

    /// <summary>Whether this replica is waiting for its peers. The next decision may then differ even if nothing has changed.</summary>
    public bool IsWaitingForPeers => _wallClock.IsMissingPeers;

    /// <param name="state">The stored state, or null for a new job.</param>
    /// <param name="now">This replica's clock.</param>
    /// <param name="peerClockTimes">The clock readings of the other replicas.</param>
    /// <param name="timeSinceJobStart">How long ago a new job was started. Its due times count from then.</param>
    /// <param name="manualTriggerDueTime">The due time of a requested extra run, or null.</param>
    /// <returns>The state to store, or null to wait. If it has an unfinished due time, storing it starts an attempt.</returns>
    public JobState? DecideNextState(
        JobState? state, DateTimeOffset now, IEnumerable<DateTimeOffset> peerClockTimes, TimeSpan timeSinceJobStart,
        DateTimeOffset? manualTriggerDueTime)
    {
        DateTimeOffset[] clockTimes = [.. peerClockTimes.Append(now).Order()];
        // If exactly half of the clocks are far behind the job's cursor, ignore that half. Otherwise one bad clock out of two could stop the job.
        if (state is not null && 2 * clockTimes.Count(state.IsCursorFarAheadOf) == clockTimes.Length)
            clockTimes = clockTimes[(clockTimes.Length / 2)..];
        DateTimeOffset? agreedTime = _wallClock.Read(clockTimes, state is not null && (state.HasPeers || state.IsCursorFarAheadOf(clockTimes[0])));

        if (state is null)
        {
            return new JobState
            {
                Version = JobState.CurrentFormatVersion,
                Schedule = job.Schedule.Definition,
                Cursor = agreedTime!.Value - timeSinceJobStart,
                Completed = [],
            };
        }
        if (state.Pending is not null)
            return state with { RetryAt = null };
        if ((state.Triggered?.DueTime ?? manualTriggerDueTime) is { } requestedDueTime)
            return state with { Triggered = new JobState.RequestedRun(job.EffectiveSchedule(state).ToScheduleTimeZone(requestedDueTime)) };
        if (agreedTime is not { } majorityTime)
            return null;
        if (clockTimes.Length == 1 && state.HasPeers)
            return state with { HasPeers = false };
        if (clockTimes.Length >= 3 && !state.HasPeers)
        {
            // A new job's first replica set the cursor by its own clock. If that was behind, skip ahead, so the gap is not treated as missed.
            bool wasCreatedWithSlowClock = state.LastRun is null && majorityTime - now > JobState.ClockSkewTolerance;
            return state with { HasPeers = true, Cursor = wasCreatedWithSlowClock ? majorityTime : state.Cursor };
        }
        return state.IsCursorFarAheadOf(majorityTime) ? state.RewindCursor(majorityTime) : AdvanceSchedule(state, majorityTime);
    }

    // A changed schedule takes effect when this replica first sees it. Runs that were due under the old schedule until then still happen.
    private JobState? AdvanceSchedule(JobState state, DateTimeOffset majorityTime)
    {
        bool isScheduleChanged = state.Schedule != job.Schedule.Definition;
        DateTimeOffset cutoffTime = isScheduleChanged && _scheduleChangedAt < majorityTime ? _scheduleChangedAt.Value : majorityTime;
        _scheduleChangedAt = isScheduleChanged ? cutoffTime : null;
        if (state.FindDueTime(job.EffectiveSchedule(state), cutoffTime, job.MissedRunPolicy) is { } dueTime)
            return state with { Pending = dueTime };
        return isScheduleChanged
            ? state with { Schedule = job.Schedule.Definition, Cursor = cutoffTime > state.Cursor ? cutoffTime : state.Cursor }
            : null;
    }
}

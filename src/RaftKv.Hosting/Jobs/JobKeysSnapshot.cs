namespace RaftKv.Hosting.Jobs;

/// <summary>All keys of a job at one revision.</summary>
internal sealed record JobKeysSnapshot
{
    // Without this limit, a hung run of a monthly job would go unreported for a month.
    private static readonly TimeSpan HungRunThreshold = TimeSpan.FromDays(1);

    public JobKeysSnapshot(JobKeys keys, IReadOnlyList<KeyValue> pairs, long revision)
    {
        (Keys, Revision, IsPaused, ManualTriggerDueTime) =
            (keys, revision, Find(keys.PausedKey) is not null, JobKeys.ParseLeadingTime(Find(keys.ManualTriggerKey)));
        ReplicaRegistrations = [.. pairs.Where(LockKeyMatcher.Matches).OrderBy(static replica => replica.CreateRevision)];
        if (Find(keys.StateKey) is not { } statePair)
            return;
        StateModRevision = statePair.ModRevision;
        try
        {
            State = JobState.Deserialize(statePair);
        }
        catch (InvalidDataException unreadable)
        {
            UnreadableStateReason = unreadable.Message;
        }

        KeyValue? Find(string key) => pairs.FirstOrDefault(pair => pair.KeyText == key);
    }

    public JobKeys Keys { get; }

    public long Revision { get; init; }

    /// <summary>The state, or null if it is missing or unreadable.</summary>
    public JobState? State { get; init; }

    /// <summary>The revision at which the state was written, or 0 if it is missing.</summary>
    public long StateModRevision { get; init; }

    /// <summary>Why the state is unreadable.</summary>
    public string? UnreadableStateReason { get; }

    public bool IsPaused { get; }

    /// <inheritdoc cref="JobKeys.ManualTriggerKey"/>
    public DateTimeOffset? ManualTriggerDueTime { get; }

    /// <summary>The registrations, oldest first. The first one runs the job.</summary>
    public KeyValue[] ReplicaRegistrations { get; }

    public bool Exists => StateModRevision != 0 || ReplicaRegistrations.Length > 0 || IsPaused || ManualTriggerDueTime is not null;

    /// <summary>How many replicas have release 0.3, which ignores pauses and triggers, and does not watch the state during a run.</summary>
    public int LegacyReplicaCount => ReplicaRegistrations.Count(static replica => JobKeys.ReplicaNameOf(replica) is null);

    public bool RunsOnLegacyReplica => ReplicaRegistrations is [var oldestRegistration, ..] && JobKeys.ReplicaNameOf(oldestRegistration) is null;

    public bool IsRunning => RunsOnLegacyReplica
        ? State is { Pending: not null, RetryAt: null }
        : ReplicaRegistrations is [var oldestRegistration, ..] && State?.Attempt?.Registration == oldestRegistration.CreateRevision;

    /// <summary>The stored schedule, or null if this process cannot use it.</summary>
    public JobSchedule? FindSchedule() =>
        State is not null && JobSchedule.TryCreate(State.Schedule, out JobSchedule? schedule, out _) ? schedule : null;

    public static async Task<JobKeysSnapshot> ReadAsync(IKeyValueStore store, JobKeys keys, CancellationToken cancellationToken)
    {
        RangeResult rangeResult = await store.RangeAsync(keys.AllKeys, cancellationToken: cancellationToken).ConfigureAwait(false);
        return new JobKeysSnapshot(keys, rangeResult.Items, rangeResult.Revision);
    }

    public JobStatus ToStatus(JobSchedule? schedule, DateTimeOffset now)
    {
        DateTimeOffset? nextRun = State?.NextRetry ?? (schedule is null ? null : State?.FindNextDueTime(schedule));
        JobState.AttemptInfo? attempt = RunsOnLegacyReplica ? null : State?.Attempt;
        TimeSpan? attemptAge = attempt?.StartedAt > now ? TimeSpan.Zero : now - attempt?.StartedAt;
        return new JobStatus(Keys.Name, ReplicaRegistrations.Length)
        {
            OldReplicas = LegacyReplicaCount,
            Schedule = State?.Schedule.ToString(),
            IsPaused = IsPaused,
            IsRunRequested = ManualTriggerDueTime is not null,
            IsHung = IsRunning && now - GetExpectedRunEndTime(State!, attempt, schedule) > JobState.ClockSkewTolerance,
            IsOverdue = !IsPaused && now - nextRun > JobState.ClockSkewTolerance,
            Pending = State?.Unfinished,
            NextRun = nextRun,
            Run = IsRunning
                ? new RunningJob(StateModRevision, JobKeys.ReplicaNameOf(ReplicaRegistrations[0]), attempt?.StartedAt, attemptAge, attempt?.Timeout)
                : null,
            Failures = State?.Failures ?? 0,
            LastRun = State?.LastRun,
            LastFailure = State?.LastFailure,
            Problem = UnreadableStateReason,
        };
    }

    private static DateTimeOffset? GetExpectedRunEndTime(JobState state, JobState.AttemptInfo? attempt, JobSchedule? schedule)
    {
        // Release 0.3 does not store the start, so the earliest possible time replaces it.
        DateTimeOffset startTime = attempt?.StartedAt ?? new[] { state.Pending, state.LastRun?.EndedAt, state.LastFailure?.EndedAt }.Max()!.Value;
        return startTime + attempt?.Timeout ?? new[] { schedule?.NextDueTime(startTime), startTime + HungRunThreshold }.Min();
    }
}

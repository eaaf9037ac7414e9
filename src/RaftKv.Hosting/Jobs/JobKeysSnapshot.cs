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

    public bool IsRunning =>
        ReplicaRegistrations is [var oldestRegistration, ..] && State?.Attempt?.Registration == oldestRegistration.CreateRevision;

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
        JobState.AttemptInfo? attempt = IsRunning ? State!.Attempt : null;
        return new JobStatus(Keys.Name, ReplicaRegistrations.Length)
        {
            Schedule = State?.Schedule.ToString(),
            IsPaused = IsPaused,
            IsRunRequested = ManualTriggerDueTime is not null,
            IsHung = attempt is not null && now - GetExpectedRunEndTime(attempt, schedule) > JobState.ClockSkewTolerance,
            IsOverdue = !IsPaused && now - nextRun > JobState.ClockSkewTolerance,
            Pending = State?.Unfinished,
            NextRun = nextRun,
            Run = attempt is null ? null : new RunningJob(
                StateModRevision, JobKeys.ReplicaNameOf(ReplicaRegistrations[0]), attempt.StartedAt,
                attempt.StartedAt > now ? TimeSpan.Zero : now - attempt.StartedAt, attempt.Timeout),
            Failures = State?.Failures ?? 0,
            LastRun = State?.LastRun,
            LastFailure = State?.LastFailure,
            Problem = UnreadableStateReason,
        };
    }

    private static DateTimeOffset? GetExpectedRunEndTime(JobState.AttemptInfo attempt, JobSchedule? schedule) =>
        attempt.StartedAt + attempt.Timeout ?? new[] { schedule?.NextDueTime(attempt.StartedAt), attempt.StartedAt + HungRunThreshold }.Min();
}

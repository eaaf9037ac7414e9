using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftKv.Hosting.Jobs;

/// <summary>A job's progress, as it is stored (docs/format.md).</summary>
internal sealed record JobState
{
    public const int CurrentFormatVersion = 1;

    /// <summary>Clocks that differ by less are not considered wrong.</summary>
    public static readonly TimeSpan ClockSkewTolerance = TimeSpan.FromMinutes(1);

    private const int CompletedRangesMax = 8;

    public required int Version { get; init; }

    public required ScheduleDefinition Schedule { get; init; }

    /// <summary>The next due time is after this time.</summary>
    public required DateTimeOffset Cursor { get; init; }

    /// <summary>Ascending ranges that contain every completed due time. They prevent repeated runs after the cursor has moved back.</summary>
    public required IReadOnlyList<TimeRange> Completed { get; init; }

    /// <summary>Whether the job has had three or more replicas at once. It is cleared when a replica runs the job alone.</summary>
    public bool HasPeers { get; init; }

    /// <summary>The due time that was started and is not completed.</summary>
    public DateTimeOffset? Pending { get; init; }

    /// <summary>The extra run that was started and is not completed. Such a run leaves the cursor alone.</summary>
    public RequestedRun? Triggered { get; init; }

    [JsonIgnore]
    public DateTimeOffset? Unfinished => Pending ?? Triggered?.DueTime;

    /// <summary>When the unfinished run is retried. An operator clears it to end the backoff.</summary>
    [JsonIgnore]
    public DateTimeOffset? NextRetry => RetryAt ?? Triggered?.RetryAt;

    /// <summary>The last attempt, unless it has completed, failed or been canceled by an operator.</summary>
    public AttemptInfo? Attempt { get; init; }

    /// <summary>How many attempts for <see cref="Unfinished"/> have failed.</summary>
    public int Failures { get; init; }

    /// <summary>When the next attempt for <see cref="Pending"/> starts. Null during an attempt.</summary>
    public DateTimeOffset? RetryAt { get; init; }

    public RunResult? LastRun { get; init; }

    public RunResult? LastFailure { get; init; }

    /// <exception cref="InvalidDataException">The value is not a state of this version.</exception>
    public static JobState Deserialize(KeyValue statePair)
    {
        try
        {
            if (JsonSerializer.Deserialize(statePair.Value.Span, JobJson.Default.Header) is { Version: > CurrentFormatVersion and var version })
            {
                throw new InvalidDataException(
                    $"The key '{statePair.KeyText}' has format version {version}, which this release cannot read. Upgrade RaftKv on this replica.");
            }
            JobState? state = JsonSerializer.Deserialize(statePair.Value.Span, JobJson.Default.JobState);
            return state is null || state.Completed.Any(static range => range is null)
                ? throw new JsonException("The job state or one of its completed ranges is null.")
                : state;
        }
        catch (JsonException jsonError)
        {
            throw new InvalidDataException(
                $"The value of '{statePair.KeyText}' is not the state of a job: "
                    + $"{JsonValueDeserializer.DescribeFault(jsonError, statePair.Value.Span, JobJson.Default.JobState)} "
                    + "Restore the value, or delete the key to restart the schedule.");
        }
    }

    public byte[] Serialize() => JsonSerializer.SerializeToUtf8Bytes(this, JobJson.Default.JobState);

    /// <summary>
    /// Whether the job's cursor is far ahead of a clock reading. Either that clock is wrong, or the clocks that advanced the cursor were wrong.
    /// </summary>
    public bool IsCursorFarAheadOf(DateTimeOffset time) => Cursor - time > ClockSkewTolerance;

    /// <summary>Returns the due time that should run at <paramref name="time"/>, or null if nothing is due.</summary>
    public DateTimeOffset? FindDueTime(JobSchedule schedule, DateTimeOffset time, MissedRuns missedRunPolicy) => missedRunPolicy == MissedRuns.RunOnce
        ? schedule.LastDueTime(EffectiveCursor(time), time)
        : schedule.NextDueTime(EffectiveCursor(time)) is { } firstDueTime && firstDueTime <= time ? firstDueTime : null;

    /// <summary>The first due time that was neither started nor completed.</summary>
    public DateTimeOffset? FindNextDueTime(JobSchedule schedule) => Completed.Aggregate(
        schedule.NextDueTime(Pending ?? Cursor), (next, range) => next >= range.From && next <= range.To ? schedule.NextDueTime(range.To) : next);

    public JobState WithRetryTime(DateTimeOffset? time) =>
        Triggered is null ? this with { RetryAt = time } : this with { Triggered = Triggered with { RetryAt = time } };

    public JobState WithCompletedRun(JobSchedule schedule, DateTimeOffset dueTime, DateTimeOffset now) => this with
    {
        Cursor = Triggered is null ? dueTime : Cursor,
        Completed = Triggered is null
            ? MergeWithCompletedRanges(
                new TimeRange(schedule.NextDueTime(EffectiveCursor(dueTime)) == dueTime ? EffectiveCursor(dueTime) : dueTime, dueTime))
            : Completed,
        Pending = null,
        Triggered = null,
        Attempt = null,
        Failures = 0,
        LastRun = new RunResult(dueTime, now),
    };

    /// <summary>Moves the cursor back. The old position is kept, so that returning to it does not look like downtime.</summary>
    public JobState RewindCursor(DateTimeOffset time) =>
        this with { Cursor = time, Completed = MergeWithCompletedRanges(new TimeRange(Cursor, Cursor)) };

    // Returns the cursor or, if it is later, the end of the last completed range that starts at or before the given time.
    private DateTimeOffset EffectiveCursor(DateTimeOffset time) =>
        Completed.Where(range => range.From <= time).Select(static range => range.To).Append(Cursor).Max();

    private List<TimeRange> MergeWithCompletedRanges(TimeRange addedRange)
    {
        List<TimeRange> ranges = [.. Completed.Append(addedRange).OrderBy(static range => range.From)];
        // Merges ranges to bound their number. Merging across a gap can skip due times, but never repeats one. The shortest gap skips the fewest.
        while (ranges.Count > 1)
        {
            int smallestGapIndex = Enumerable.Range(1, ranges.Count - 1).MinBy(index => ranges[index].From - ranges[index - 1].To);
            if (ranges[smallestGapIndex].From > ranges[smallestGapIndex - 1].To && ranges.Count <= CompletedRangesMax)
                break;
            ranges[smallestGapIndex - 1] = ranges[smallestGapIndex - 1] with
            {
                To = ranges[smallestGapIndex].To > ranges[smallestGapIndex - 1].To ? ranges[smallestGapIndex].To : ranges[smallestGapIndex - 1].To,
            };
            ranges.RemoveAt(smallestGapIndex);
        }
        return ranges;
    }

    /// <summary>A range that includes both ends.</summary>
    internal sealed record TimeRange(DateTimeOffset From, DateTimeOffset To);

    /// <summary>A requested run. It has its own retry time.</summary>
    internal sealed record RequestedRun(DateTimeOffset DueTime, DateTimeOffset? RetryAt = null);

    /// <summary>The start of an attempt, by the replica whose registration has the create revision <paramref name="Registration"/>.</summary>
    internal sealed record AttemptInfo(long Registration, DateTimeOffset StartedAt, TimeSpan? Timeout = null);

    /// <summary>The end of an attempt, by the clock of the replica that ran it.</summary>
    internal sealed record RunResult(DateTimeOffset DueTime, DateTimeOffset EndedAt, string? Error = null);

    /// <summary>The fields that all format versions share.</summary>
    internal sealed record Header(int Version);
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(JobState))]
[JsonSerializable(typeof(JobState.Header))]
internal sealed partial class JobJson : JsonSerializerContext;

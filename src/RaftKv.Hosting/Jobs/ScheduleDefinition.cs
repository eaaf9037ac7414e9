namespace RaftKv.Hosting.Jobs;

/// <summary>A schedule as it is registered and stored: an interval, or a cron expression with a time zone.</summary>
internal sealed record ScheduleDefinition
{
    public TimeSpan? Interval { get; init; }

    public string? Cron { get; init; }

    public string? TimeZone { get; init; }

    public override string ToString() => Interval is { } interval ? $"every {interval:c}" : $"{Cron} ({TimeZone})";
}

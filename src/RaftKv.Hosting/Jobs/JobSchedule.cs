using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Cronos;

namespace RaftKv.Hosting.Jobs;

/// <summary>The due times of a valid schedule.</summary>
internal sealed class JobSchedule
{
    private static readonly TimeSpan IntervalMin = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan IntervalMax = TimeSpan.FromDays(3653);

    private readonly Func<DateTimeOffset, DateTimeOffset?> _getNextDueTime;
    private readonly TimeZoneInfo _zone;

    private JobSchedule(ScheduleDefinition definition)
    {
        Definition = definition;
        _zone = definition.Interval is null ? FindZone(definition.TimeZone ?? "") : TimeZoneInfo.Utc;
        _getNextDueTime = definition.Interval is { } interval
            ? CreateIntervalDueTimeFinder(interval)
            : CreateCronDueTimeFinder(definition.Cron ?? "", _zone);
    }

    public ScheduleDefinition Definition { get; }

    public static bool TryCreate(
        ScheduleDefinition definition, [NotNullWhen(true)] out JobSchedule? schedule, [NotNullWhen(false)] out string? error)
    {
        try
        {
            (schedule, error) = (new JobSchedule(definition), null);
            return true;
        }
        catch (FormatException parseError)
        {
            (schedule, error) = (null, parseError.Message);
            return false;
        }
    }

    /// <summary>The first due time after a time, or null if there is none.</summary>
    public DateTimeOffset? NextDueTime(DateTimeOffset after) => _getNextDueTime(after);

    /// <summary>Gives a time the offset of the schedule's time zone.</summary>
    public DateTimeOffset ToScheduleTimeZone(DateTimeOffset time) => TimeZoneInfo.ConvertTime(time, _zone);

    /// <summary>Lists the next three due times, for the log.</summary>
    public string DescribeNextDueTimes(DateTimeOffset after)
    {
        List<string> times = [];
        for (DateTimeOffset? due = NextDueTime(after); due is { } time && times.Count < 3; due = NextDueTime(time))
            times.Add(time.ToString("ddd yyyy-MM-dd HH:mm:ss.FFF zzz", CultureInfo.InvariantCulture));
        return string.Join(", ", times);
    }

    /// <summary>The last due time in the range (after, until], or null if there is none.</summary>
    /// <remarks>A binary search over <see cref="NextDueTime"/>, so that both agree around a change of daylight saving time.</remarks>
    public DateTimeOffset? LastDueTime(DateTimeOffset after, DateTimeOffset until)
    {
        DateTimeOffset? lastDueTime = null;
        DateTimeOffset upperBound = until;
        while (NextDueTime(lastDueTime ?? after) is { } nextDueTime && nextDueTime <= until)
        {
            DateTimeOffset midpoint = nextDueTime.ToUniversalTime() + (upperBound - nextDueTime) / 2;
            if (NextDueTime(midpoint) is { } laterDueTime && laterDueTime <= until)
                lastDueTime = laterDueTime;
            else
                (lastDueTime, upperBound) = (nextDueTime, midpoint);
        }
        return lastDueTime;
    }

    private static Func<DateTimeOffset, DateTimeOffset?> CreateIntervalDueTimeFinder(TimeSpan interval)
    {
        if (interval < IntervalMin || interval > IntervalMax)
            throw new FormatException($"The interval is {interval}, but must be between 100 ms and ten years.");
        return after =>
        {
            long ticksIntoInterval = (after - DateTimeOffset.UnixEpoch).Ticks % interval.Ticks;
            return after.ToUniversalTime().AddTicks(ticksIntoInterval < 0 ? -ticksIntoInterval : interval.Ticks - ticksIntoInterval);
        };
    }

    private static TimeZoneInfo FindZone(string id) => TimeZoneInfo.TryFindSystemTimeZoneById(id, out TimeZoneInfo? zone)
        ? zone
        : throw new FormatException($"The time zone '{id}' is unknown on this machine. {ExplainUnknownZone(id)}");

    private static string ExplainUnknownZone(string id)
    {
        bool isWindows = OperatingSystem.IsWindows();
        string example = isWindows ? "W. Europe Standard Time" : "Europe/Berlin";
        string advice = $"Use an ID such as '{example}' or 'UTC'.";
        bool isWindowsId = id.Contains(" Time", StringComparison.OrdinalIgnoreCase) || id is ['U', 'T', 'C', '+' or '-', _, _];
        bool isOtherPlatformId = isWindows ? id.Contains('/', StringComparison.Ordinal) : isWindowsId;
        if (isOtherPlatformId && !TimeZoneInfo.TryConvertIanaIdToWindowsId("Europe/Berlin", out _))
        {
            advice = $".NET needs ICU to translate {(isWindows ? "an IANA" : "a Windows")} time zone ID, and this process runs without ICU. {advice} "
                + "Alternatively, install ICU and turn InvariantGlobalization off.";
        }
        return TimeZoneInfo.TryFindSystemTimeZoneById(example, out _) ? advice : $"{advice} The machine has no time zone data, so install tzdata.";
    }

    private static Func<DateTimeOffset, DateTimeOffset?> CreateCronDueTimeFinder(string cron, TimeZoneInfo zone)
    {
        CronSyntaxAnalyzer syntax = new(cron);
        CronExpression expression;
        try
        {
            expression = CronExpression.Parse(cron, syntax.HasSecondsField ? CronFormat.IncludeSeconds : CronFormat.Standard);
        }
        catch (Exception parseError) when (parseError is FormatException or ArgumentException or MissingSeedException)
        {
            string reason = parseError is MissingSeedException ? "Jitter (H) is not supported." : parseError.Message;
            throw new FormatException(
                $"'{cron}' is not a cron expression. {reason} Use five fields, such as '0 2 * * *', or six that begin with the second.", parseError);
        }
        if (expression.GetNextOccurrence(DateTimeOffset.UnixEpoch, TimeZoneInfo.Utc) is null)
            throw new FormatException($"The cron expression '{cron}' is never due. Check its day and month.");
        return new ZonedCronSchedule(expression, zone, syntax.DescribesFrequency).NextDueTime;
    }
}

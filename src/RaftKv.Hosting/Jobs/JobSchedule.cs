using System.Diagnostics.CodeAnalysis;
using Cronos;

namespace RaftKv.Hosting.Jobs;

/// <summary>The due times of a valid schedule.</summary>
internal sealed class JobSchedule
{
    private static readonly TimeSpan IntervalMin = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan IntervalMax = TimeSpan.FromDays(3653);

    private readonly Func<DateTimeOffset, DateTimeOffset?> _next;

    private JobSchedule(ScheduleDefinition definition, Func<DateTimeOffset, DateTimeOffset?> next) => (Definition, _next) = (definition, next);

    public ScheduleDefinition Definition { get; }

    public static bool TryCreate(
        ScheduleDefinition definition, [NotNullWhen(true)] out JobSchedule? schedule, [NotNullWhen(false)] out string? error)
    {
        try
        {
            Func<DateTimeOffset, DateTimeOffset?> next =
                definition.Interval is { } interval ? Every(interval) : Parse(definition.Cron ?? "", definition.TimeZone ?? "");
            (schedule, error) = (new JobSchedule(definition, next), null);
            return true;
        }
        catch (FormatException invalid)
        {
            (schedule, error) = (null, invalid.Message);
            return false;
        }
    }

    /// <summary>The first due time after a time, or null if there is none.</summary>
    public DateTimeOffset? Next(DateTimeOffset after) => _next(after);

    /// <summary>The last due time in the range (after, until], or null if there is none.</summary>
    /// <remarks>A binary search over <see cref="Next"/>, so that both agree around a change of daylight saving time.</remarks>
    public DateTimeOffset? Last(DateTimeOffset after, DateTimeOffset until)
    {
        DateTimeOffset? last = null;
        DateTimeOffset upper = until;
        while (Next(last ?? after) is { } next && next <= until)
        {
            DateTimeOffset middle = next.ToUniversalTime() + (upper - next) / 2;
            if (Next(middle) is { } later && later <= until)
                last = later;
            else
                (last, upper) = (next, middle);
        }
        return last;
    }

    private static Func<DateTimeOffset, DateTimeOffset?> Every(TimeSpan interval)
    {
        if (interval < IntervalMin || interval > IntervalMax)
            throw new FormatException($"The interval is {interval}, but must be between 100 ms and ten years.");
        return after =>
        {
            long elapsed = (after - DateTimeOffset.UnixEpoch).Ticks % interval.Ticks;
            return after.ToUniversalTime().AddTicks(elapsed < 0 ? -elapsed : interval.Ticks - elapsed);
        };
    }

    private static Func<DateTimeOffset, DateTimeOffset?> Parse(string cron, string timeZone)
    {
        if (!TimeZoneInfo.TryFindSystemTimeZoneById(timeZone, out TimeZoneInfo? zone))
        {
            throw new FormatException($"The time zone '{timeZone}' is unknown on this machine. Use an ID such as 'Europe/Berlin' or 'UTC'. "
                + "In a container, check that the image has the package tzdata.");
        }
        CronExpression expression;
        try
        {
            bool hasSeconds = cron.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries).Length == 6;
            expression = CronExpression.Parse(cron, hasSeconds ? CronFormat.IncludeSeconds : CronFormat.Standard);
        }
        catch (Exception invalid) when (invalid is FormatException or ArgumentException or MissingSeedException)
        {
            string reason = invalid is MissingSeedException ? "Jitter (H) is not supported." : invalid.Message;
            throw new FormatException(
                $"'{cron}' is not a cron expression. {reason} Use five fields, such as '0 2 * * *', or six that begin with the second.", invalid);
        }
        if (expression.GetNextOccurrence(DateTimeOffset.UnixEpoch, zone) is null)
            throw new FormatException($"The cron expression '{cron}' is never due. Check its day and month.");
        return after => expression.GetNextOccurrence(after, zone);
    }
}

using Cronos;

namespace RaftKv.Hosting.Jobs;

/// <summary>The due times of a cron expression in a time zone.</summary>
/// <remarks>
/// Cronos only matches wall clock times here. Its own conversion assumes that daylight saving time is ahead of standard time, which is false in
/// Ireland and Morocco. This class asks the zone for nothing but the offset at an instant.
/// </remarks>
/// <param name="expression">The expression.</param>
/// <param name="zone">The time zone.</param>
/// <param name="repeatsAmbiguousTimes">Whether a wall clock time that occurs twice is due both times.</param>
internal sealed class ZonedCronSchedule(CronExpression expression, TimeZoneInfo zone, bool repeatsAmbiguousTimes)
{
    // Times are in Unix seconds. A zone changes its offset at most once in this time.
    private const long SecondsPerDay = 24 * 60 * 60;

    /// <summary>The first due time strictly after a time, or null if there is none.</summary>
    public DateTimeOffset? NextDueTime(DateTimeOffset after)
    {
        long unixSeconds = after.ToUnixTimeSeconds();
        long wallCursor = unixSeconds + OffsetAt(unixSeconds);
        if (!repeatsAmbiguousTimes && FindOffsetChange(unixSeconds - SecondsPerDay, unixSeconds) is { } recentChange)
            wallCursor = Math.Max(wallCursor, recentChange - 1 + OffsetAt(recentChange - 1));
        while (expression.GetNextOccurrence(DateTimeOffset.FromUnixTimeSeconds(wallCursor), TimeZoneInfo.Utc)?.ToUnixTimeSeconds() is { } wallTime)
        {
            long dueSeconds = wallTime - OffsetAt(unixSeconds);
            if (FindOffsetChange(unixSeconds, dueSeconds) is not { } change)
                return InZone(dueSeconds);
            long wallAfterChange = change + OffsetAt(change);
            // A time that the clock skips is due at the change.
            if (wallTime < wallAfterChange)
                return InZone(change);
            (unixSeconds, wallCursor) = (change, repeatsAmbiguousTimes ? wallAfterChange - 1 : wallCursor);
        }
        return null;
    }

    // Returns the first second in (after, until] that has another offset.
    private long? FindOffsetChange(long after, long until)
    {
        long offset = OffsetAt(after);
        for (long low = after; low < until; low += SecondsPerDay)
        {
            long high = Math.Min(low + SecondsPerDay, until);
            if (OffsetAt(high) == offset)
                continue;
            while (high - low > 1)
            {
                long middle = low + (high - low) / 2;
                (low, high) = OffsetAt(middle) == offset ? (middle, high) : (low, middle);
            }
            return high;
        }
        return null;
    }

    private long OffsetAt(long unixSeconds) => (long)InZone(unixSeconds).Offset.TotalSeconds;

    private DateTimeOffset InZone(long unixSeconds) => TimeZoneInfo.ConvertTime(DateTimeOffset.FromUnixTimeSeconds(unixSeconds), zone);
}

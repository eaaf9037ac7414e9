using Cronos;

namespace RaftKv.Hosting.Jobs;

/// <summary>The due times of a cron expression in a time zone.</summary>
/// <remarks>
/// Cronos only matches wall clock times here. Its own conversion assumes that daylight saving time is ahead of standard time, which is false in
/// Ireland and Morocco. This class asks the zone for nothing but the offset at an instant.
/// </remarks>
/// <param name="expression">The expression.</param>
/// <param name="zone">The time zone.</param>
/// <param name="repeats">Whether a wall clock time that occurs twice is due both times.</param>
internal sealed class ZonedCron(CronExpression expression, TimeZoneInfo zone, bool repeats)
{
    // Times are in Unix seconds. A zone changes its offset at most once in this time.
    private const long Day = 24 * 60 * 60;

    /// <summary>The first due time strictly after a time, or null if there is none.</summary>
    public DateTimeOffset? Next(DateTimeOffset after)
    {
        long time = after.ToUnixTimeSeconds();
        long passedWall = time + OffsetAt(time);
        if (!repeats && FindChange(time - Day, time) is { } recent)
            passedWall = Math.Max(passedWall, recent - 1 + OffsetAt(recent - 1));
        while (expression.GetNextOccurrence(DateTimeOffset.FromUnixTimeSeconds(passedWall), TimeZoneInfo.Utc)?.ToUnixTimeSeconds() is { } wall)
        {
            long due = wall - OffsetAt(time);
            if (FindChange(time, due) is not { } change)
                return InZone(due);
            long wallAfterChange = change + OffsetAt(change);
            // A time that the clock skips is due at the change.
            if (wall < wallAfterChange)
                return InZone(change);
            (time, passedWall) = (change, repeats ? wallAfterChange - 1 : passedWall);
        }
        return null;
    }

    // Returns the first second in (after, until] that has another offset.
    private long? FindChange(long after, long until)
    {
        long offset = OffsetAt(after);
        for (long low = after; low < until; low += Day)
        {
            long high = Math.Min(low + Day, until);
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

    private long OffsetAt(long time) => (long)InZone(time).Offset.TotalSeconds;

    private DateTimeOffset InZone(long time) => TimeZoneInfo.ConvertTime(DateTimeOffset.FromUnixTimeSeconds(time), zone);
}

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
        long searchStartWallTime = unixSeconds + UtcOffsetSecondsAt(unixSeconds);
        if (!repeatsAmbiguousTimes && FindOffsetTransition(unixSeconds - SecondsPerDay, unixSeconds) is { } recentTransitionTime)
            searchStartWallTime = Math.Max(searchStartWallTime, recentTransitionTime - 1 + UtcOffsetSecondsAt(recentTransitionTime - 1));
        while (expression.GetNextOccurrence(
            DateTimeOffset.FromUnixTimeSeconds(searchStartWallTime), TimeZoneInfo.Utc)?.ToUnixTimeSeconds() is { } wallTime)
        {
            long dueUnixSeconds = wallTime - UtcOffsetSecondsAt(unixSeconds);
            if (FindOffsetTransition(unixSeconds, dueUnixSeconds) is not { } transitionTime)
                return ToZonedTime(dueUnixSeconds);
            long wallTimeAfterTransition = transitionTime + UtcOffsetSecondsAt(transitionTime);
            // A time that the clock skips is due at the change.
            if (wallTime < wallTimeAfterTransition)
                return ToZonedTime(transitionTime);
            (unixSeconds, searchStartWallTime) = (transitionTime, repeatsAmbiguousTimes ? wallTimeAfterTransition - 1 : searchStartWallTime);
        }
        return null;
    }

    // Returns the first second in (after, until] that has another offset.
    private long? FindOffsetTransition(long after, long until)
    {
        long offset = UtcOffsetSecondsAt(after);
        for (long low = after; low < until; low += SecondsPerDay)
        {
            long high = Math.Min(low + SecondsPerDay, until);
            if (UtcOffsetSecondsAt(high) == offset)
                continue;
            while (high - low > 1)
            {
                long middle = low + (high - low) / 2;
                (low, high) = UtcOffsetSecondsAt(middle) == offset ? (middle, high) : (low, middle);
            }
            return high;
        }
        return null;
    }

    private long UtcOffsetSecondsAt(long unixSeconds) => (long)ToZonedTime(unixSeconds).Offset.TotalSeconds;

    private DateTimeOffset ToZonedTime(long unixSeconds) => TimeZoneInfo.ConvertTime(DateTimeOffset.FromUnixTimeSeconds(unixSeconds), zone);
}

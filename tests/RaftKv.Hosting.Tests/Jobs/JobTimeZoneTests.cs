using Cronos;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Hosting.Jobs;
using static RaftKv.Hosting.Tests.Jobs.JobFleet;

namespace RaftKv.Hosting.Tests.Jobs;

/// <summary>Cron schedules in time zones that change their clocks.</summary>
public sealed class JobTimeZoneTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMinutes(15);

    private static readonly (string Cron, bool Repeats, Func<DateTime, bool> Matches)[] Expressions =
    [
        ("0 * * * *", true, static wall => wall.Minute == 0),
        ("*/15 * * * *", true, static _ => true),
        ("30 1-2 * * *", true, static wall => wall is { Hour: 1 or 2, Minute: 30 }),
        ("0 0 * * *", false, static wall => wall is { Hour: 0, Minute: 0 }),
        ("0 1 * * *", false, static wall => wall is { Hour: 1, Minute: 0 }),
        ("15,45 1,2,3,23 * * *", false, static wall => wall is { Hour: 1 or 2 or 3 or 23, Minute: 15 or 45 }),
    ];

    [Fact]
    public void A_zone_with_negative_daylight_saving_time_loses_no_due_time()
    {
        Requires.IanaTimeZones();
        Assert.Empty(FindMistakes(TimeZoneInfo.FindSystemTimeZoneById("Europe/Dublin"), 2027));
    }

    // After 2037, zone files describe the changes by a rule instead of a list.
    [Long, Slow]
    [Theory]
    [InlineData(2027)]
    [InlineData(2040)]
    public void Every_zone_of_the_system_has_exactly_its_due_times_around_each_clock_change(int year) =>
        Assert.Empty(TimeZoneInfo.GetSystemTimeZones().SelectMany(zone => FindMistakes(zone, year).Take(1)));

    [Theory]
    [InlineData("30 2 * * *")]
    [InlineData("0,30 2 * * 0-6")]
    [InlineData("10/20 2 * * *")]
    [InlineData("0-1 30 2 * * *")]
    [InlineData("30 ? * * *")]
    [InlineData("30 2 * 3,10 0L")]
    [InlineData("@HOURLY")]
    [InlineData("@every_minute")]
    [InlineData("@daily")]
    public void An_ordinary_zone_has_the_due_times_that_earlier_releases_took_from_Cronos(string cron)
    {
        Requires.IanaTimeZones();
        TimeZoneInfo zone = TimeZoneInfo.FindSystemTimeZoneById("Europe/Berlin");
        JobSchedule schedule = JobScheduleTests.Create(new ScheduleDefinition { Cron = cron, TimeZone = zone.Id });
        CronExpression released = CronExpression.Parse(cron, cron.Split(' ').Length == 6 ? CronFormat.IncludeSeconds : CronFormat.Standard);

        foreach (DateTimeOffset time in AroundChanges(zone, 2027).SelectMany(static times => times))
            Assert.Equal($"{released.GetNextOccurrence(time, zone):O}", $"{schedule.NextDueTime(time):O}");
    }

    // The tests run in globalization-invariant mode.
    [Fact]
    public void A_zone_ID_of_another_platform_is_rejected_with_the_lack_of_ICU_as_the_cause()
    {
        string zone = OperatingSystem.IsWindows() ? "Europe/Berlin" : "W. Europe Standard Time";
        RaftKvBuilder store = new(new ServiceCollection());

        string message = Assert.Throws<ArgumentException>(() => store.AddJob<Report>("report", "@daily", zone)).Message;

        Assert.Contains("ICU", message, StringComparison.Ordinal);
        Assert.DoesNotContain("tzdata", message, StringComparison.Ordinal);
    }

    private static IEnumerable<DateTimeOffset[]> AroundChanges(TimeZoneInfo zone, int year) =>
        from day in Enumerable.Range(0, 366).Select(days => Time($"{year}-01-01").AddDays(days))
        where day.DayOfYear == 1 || zone.GetUtcOffset(day) != zone.GetUtcOffset(day.AddDays(1))
        select Enumerable.Range(-96, 4 * 96).Select(steps => day + steps * Step).ToArray();

    private static IEnumerable<string> FindMistakes(TimeZoneInfo zone, int year) =>
        from times in AroundChanges(zone, year)
        from expression in Expressions
        let schedule = JobScheduleTests.Create(new ScheduleDefinition { Cron = expression.Cron, TimeZone = zone.Id })
        let due = WatchWallClock(zone, times, expression.Repeats, expression.Matches).ToList()
        from after in times.Skip(1).SelectMany(static time => (DateTimeOffset[])[time.AddTicks(-1), time]).TakeWhile(time => time < due[^1])
        where schedule.NextDueTime(after) != due.Find(time => time > after)
        select $"{zone.Id} '{expression.Cron}' after {after:O}: {schedule.NextDueTime(after):O}";

    // The reference: looks at the wall clock every quarter of an hour. A job is due if the clock has reached or skipped a matching time.
    private static IEnumerable<DateTimeOffset> WatchWallClock(TimeZoneInfo zone, DateTimeOffset[] times, bool repeats, Func<DateTime, bool> matches)
    {
        DateTime reached = TimeZoneInfo.ConvertTime(times[0], zone).DateTime;
        foreach (DateTimeOffset time in times.Skip(1))
        {
            DateTime wall = TimeZoneInfo.ConvertTime(time, zone).DateTime;
            bool isDue = repeats && matches(wall);
            while (reached < wall)
                isDue |= matches(reached += Step);
            if (isDue)
                yield return time;
        }
    }
}

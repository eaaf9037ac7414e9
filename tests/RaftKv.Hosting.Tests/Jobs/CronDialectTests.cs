namespace RaftKv.Hosting.Tests.Jobs;

/// <summary>Cron expressions that other schedulers read differently.</summary>
public sealed class CronDialectTests
{
    public CronDialectTests() => Requires.IanaTimeZones();

    [Theory]
    [InlineData("0 0 9 ? * 2-6", "Quartz", "0 0 9 ? * TUE-SAT", "0 0 9 ? * MON-FRI")]
    [InlineData("0 0 9 ? * 6L", "Quartz", "0 0 9 ? * SATL", "0 0 9 ? * FRIL")]
    [InlineData("0 0 9 ? * 6#3", "Quartz", "0 0 9 ? * SAT#3", "0 0 9 ? * FRI#3")]
    [InlineData("0 0 9 ? * 1,7", "Quartz", "0 0 9 ? * MON,SUN", "0 0 9 ? * SUN,SAT")]
    [InlineData("0 0 9 ? * 2-6/2", "Quartz", "0 0 9 ? * TUE-SAT/2", "0 0 9 ? * MON-FRI/2")]
    [InlineData("0 9 ? * 2", "EventBridge", "0 9 ? * TUE", "0 9 ? * MON")]
    [InlineData("0 10 * * ? *", "EventBridge", "0 10 * * * *", "0 10 * * ?")]
    [InlineData("0 10 ? * 2 *", "EventBridge", "0 10 * * 2 *", "0 10 ? * MON")]
    [InlineData("0/15 * * * ? *", "EventBridge", "0/15 * * * * *", "0/15 * * * ?")]
    [InlineData("0 6 1 * 2", "crontab", "0 0 6 1 * TUE", "0 6 1 * *", "0 6 * * 2")]
    [InlineData("0 6 1-7 * MON", "crontab", "0 0 6 1-7 * MON", "0 6 1-7 * *", "0 6 * * MON")]
    public void An_expression_with_two_readings_is_refused_with_a_valid_spelling_of_each(string cron, string dialect, params string[] readings)
    {
        string refusal = Assert.Throws<ArgumentException>(() => Start(cron)).Message;

        Assert.Contains(dialect, refusal, StringComparison.Ordinal);
        Assert.All(readings, reading => Assert.Contains($"'{reading}'", refusal, StringComparison.Ordinal));
        Assert.All(readings, static reading => Assert.DoesNotContain(Start(reading), IsWarning));
    }

    [Theory]
    [InlineData("0 2 * * 1-5")]
    [InlineData("0 6 */2 * MON")]
    [InlineData("0 0 9 ? * MON-FRI")]
    [InlineData("0 0 9 ? * FRI#3")]
    [InlineData("0 0 9 ? * */2")]
    [InlineData("0 0 9 ? * 1-7")]
    [InlineData("0 0 9 ? * 0-4")]
    [InlineData("0 0 9 * * 0")]
    [InlineData("0 0 9 1 * ?")]
    [InlineData("*/15 * * * * *")]
    [InlineData("@weekly")]
    public void An_expression_with_one_reading_is_accepted_without_a_warning(string cron) => Assert.DoesNotContain(Start(cron), IsWarning);

    [Fact]
    public void Six_fields_with_a_numbered_weekday_and_no_question_mark_are_accepted_with_a_warning() =>
        Assert.Contains("Quartz", Assert.Single(Start("0 0 9 * * 2"), IsWarning), StringComparison.Ordinal);

    [Fact]
    public void A_stored_schedule_with_two_readings_keeps_its_due_times() => Assert.Equal(
        new DateTimeOffset(2031, 1, 4, 9, 0, 0, TimeSpan.Zero),
        JobScheduleTests.Create(new() { Cron = "0 0 9 ? * 2-6", TimeZone = "UTC" }).NextDueTime(new(2031, 1, 4, 0, 0, 0, TimeSpan.Zero)));

    [Fact]
    public void The_start_logs_the_next_three_due_times_with_their_weekdays() => Assert.Contains(
        "The job report has the schedule 0 0 9 ? * TUE-SAT (Europe/Berlin). Its next due times are "
        + "Thu 2031-01-02 09:00:00 +01:00, Fri 2031-01-03 09:00:00 +01:00, Sat 2031-01-04 09:00:00 +01:00",
        Start("0 0 9 ? * TUE-SAT"));

    private static bool IsWarning(string line) => line.Contains("other schedulers", StringComparison.Ordinal);

    private static string[] Start(string cron)
    {
        using SimulatedJobFleet fleet = new(members: 1);
        fleet.Register = store => store.AddJob<SimulatedJobFleet.Report>("report", cron, "Europe/Berlin");
        fleet.Start();
        return [.. fleet.Log.Lines];
    }
}

namespace RaftKv.Hosting.Tests.Jobs;

/// <summary>What a job logs about its schedule at startup.</summary>
public sealed class CronDialectTests
{
    public CronDialectTests() => Requires.IanaTimeZones();

    [Theory]
    [InlineData("0 0 9 ? * 2-6", "Quartz")]
    [InlineData("0 0 9 ? * 6L", "Quartz")]
    [InlineData("0 0 9 ? * 6#3", "Quartz")]
    [InlineData("0 0 9 * * 2", "Quartz")]
    [InlineData("0 9 ? * 2", "Quartz")]
    [InlineData("0 10 * * ? *", "with the year")]
    [InlineData("0 10 ? * 2 *", "with the year")]
    [InlineData("0/15 * * * ? *", "with the year")]
    [InlineData("0 6 1 * 2", "crontab")]
    [InlineData("0 6 1-7 * MON", "crontab")]
    [InlineData("0 0 6 1,15 * FRI", "crontab")]
    [InlineData("0 2 * * 1-5", null)]
    [InlineData("0 6 */2 * MON", null)]
    [InlineData("0 0 9 ? * MON-FRI", null)]
    [InlineData("0 0 9 ? * FRI#3", null)]
    [InlineData("0 0 9 * * 0", null)]
    [InlineData("0 0 9 1 * ?", null)]
    [InlineData("*/15 * * * * *", null)]
    [InlineData("@weekly", null)]
    public void An_expression_that_another_dialect_reads_differently_is_logged_with_a_warning(string cron, string? dialect)
    {
        string[] warnings = [.. Start(cron).Where(static line => line.Contains("other schedulers", StringComparison.Ordinal))];

        Assert.Equal(dialect is null ? 0 : 1, warnings.Length);
        Assert.All(warnings, warning => Assert.Contains(dialect!, warning, StringComparison.Ordinal));
    }

    [Fact]
    public void The_start_logs_the_next_three_due_times_with_their_weekdays() => Assert.Contains(
        "The job report has the schedule 0 0 9 ? * 2-6 (Europe/Berlin). Its next due times are "
        + "Thu 2031-01-02 09:00:00 +01:00, Fri 2031-01-03 09:00:00 +01:00, Sat 2031-01-04 09:00:00 +01:00",
        Start("0 0 9 ? * 2-6"));

    private static string[] Start(string cron)
    {
        using SimulatedJobFleet fleet = new(members: 1);
        fleet.Register = store => store.AddJob<SimulatedJobFleet.Report>("report", cron, "Europe/Berlin");
        fleet.Start();
        return [.. fleet.Log.Lines];
    }
}

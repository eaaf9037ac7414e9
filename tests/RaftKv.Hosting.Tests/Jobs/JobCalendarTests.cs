using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Jobs;
using static RaftKv.Hosting.Tests.Jobs.JobFleet;

namespace RaftKv.Hosting.Tests.Jobs;

/// <summary>Which due times a job completes, over days and months of a fake clock.</summary>
public sealed class JobCalendarTests
{
    private static readonly DateTimeOffset First = Time("2031-01-02 02:00");

    [Long, Slow]
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_daily_job_runs_every_day_for_four_months_despite_frequent_deployments(int members)
    {
        await using JobFleet fleet = await CreateAsync(members);
        await fleet.StartAsync();

        foreach ((int day, DateTimeOffset due) in Days(First, 120).Index())
        {
            await fleet.RunAtAsync(due);
            await fleet.DeployAsync();
            fleet.Clock.Advance(TimeSpan.FromHours(12));
            await fleet.DeployAsync(withMembers: day % 30 == 0);
        }

        Assert.Equal(Days(First, 120), await fleet.ListCompletedAsync());
        Assert.Equal(Days(First, 120), fleet.Attempts.Select(static run => run.DueTime));
    }

    [Fact]
    public void A_new_job_runs_if_it_falls_due_between_host_start_and_job_registration()
    {
        using SimulatedJobFleet fleet = new(members: 3);
        fleet.Isolate(0);
        fleet.Start(0);

        fleet.Now += TimeSpan.FromDays(1);
        fleet.Heal();

        fleet.RunUntilCompleted(First);
        Assert.Equal([First], fleet.ListCompleted());
    }

    [Fact]
    public void An_interval_job_stays_on_schedule_when_restarts_are_more_frequent_than_its_interval()
    {
        using SimulatedJobFleet fleet = new(members: 1);
        fleet.Register = static store => store.AddJob<SimulatedJobFleet.Report>("report", TimeSpan.FromHours(1));
        fleet.Start();

        for (int restart = 1; restart <= 9; restart++)
        {
            fleet.Now += TimeSpan.FromMinutes(20);
            if (restart % 3 == 0)
                fleet.RunUntilCompleted(fleet.Now);
            fleet.Deploy();
        }

        Assert.Equal([Time("2031-01-01 13:00"), Time("2031-01-01 14:00"), Time("2031-01-01 15:00")], fleet.ListCompleted());
    }

    [Long]
    [Theory]
    [InlineData(1, MissedRuns.RunOnce)]
    [InlineData(3, MissedRuns.RunOnce)]
    [InlineData(1, MissedRuns.RunAll)]
    [InlineData(3, MissedRuns.RunAll)]
    public void After_two_months_of_downtime_a_job_runs_once_or_for_every_missed_time(int members, MissedRuns missed)
    {
        using SimulatedJobFleet fleet = new(members);
        fleet.Register = store => store.AddJob<SimulatedJobFleet.Report>("report", "0 2 * * *", "UTC", missed);
        fleet.Start();
        fleet.RunAt(First);
        fleet.Stop();

        fleet.Now += TimeSpan.FromDays(60.5);
        fleet.Start();
        fleet.RunUntilCompleted(First.AddDays(60));
        fleet.RunAt(First.AddDays(61));

        Assert.Equal(missed == MissedRuns.RunAll ? Days(First, 62) : [First, .. Days(First.AddDays(60), 2)], fleet.ListCompleted());
    }

    [Theory]
    [InlineData("2031-03-28 12:00", "2031-03-29 02:30 +01:00", "2031-03-30 03:00 +02:00", "2031-03-31 02:30 +02:00")]
    [InlineData("2031-10-24 12:00", "2031-10-25 02:30 +02:00", "2031-10-26 02:30 +02:00", "2031-10-27 02:30 +01:00")]
    public void A_time_that_daylight_saving_skips_or_repeats_runs_once(string start, string before, string change, string after)
    {
        Requires.IanaTimeZones();
        using SimulatedJobFleet fleet = new(members: 1, start);
        fleet.Register = static store => store.AddJob<SimulatedJobFleet.Report>("report", "30 2 * * *", "Europe/Berlin", MissedRuns.RunAll);
        fleet.Start();

        DateTimeOffset[] expected = [Time(before), Time(change), Time(after)];
        foreach (DateTimeOffset due in expected)
            fleet.RunAt(due);

        Assert.Equal(expected, fleet.ListCompleted());
        Assert.Equal(expected.Select(static due => due.Offset), fleet.Attempts.Select(static run => run.DueTime.Offset));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void A_changed_schedule_applies_from_its_deployment_and_does_not_run_for_earlier_times(int members)
    {
        using SimulatedJobFleet fleet = new(members);
        fleet.Start();
        fleet.RunAt(First);

        fleet.Now += TimeSpan.FromHours(12);
        fleet.Register = static store => store.AddJob<SimulatedJobFleet.Report>("report", "0 3 * * *", "UTC");
        fleet.Deploy();
        fleet.RunUntil(static state => state.Schedule.Cron == "0 3 * * *");
        fleet.RunAt(First.AddHours(25));

        Assert.Equal([First, First.AddHours(25)], fleet.ListCompleted());
    }

    [Fact]
    public void A_run_that_the_old_schedule_missed_during_a_deployment_is_still_executed()
    {
        using SimulatedJobFleet fleet = new(members: 1);
        fleet.Start();
        fleet.Stop();

        fleet.Now = First.AddMinutes(5);
        fleet.Register = static store => store.AddJob<SimulatedJobFleet.Report>("report", TimeSpan.FromHours(6), MissedRuns.RunAll);
        fleet.Start();
        fleet.RunUntil(static state => state.Schedule.Interval is not null);
        fleet.RunAt(First.AddHours(4));

        Assert.Equal([First, First.AddHours(4)], fleet.ListCompleted());
    }

    [Long, Slow]
    [Theory]
    [InlineData(0, 400)]
    [InlineData(0, -400)]
    [InlineData(0, 1.5)]
    [InlineData(2, 400)]
    [InlineData(2, -400)]
    public async Task One_wrong_clock_among_three_makes_no_run_early_or_late(int replica, double errorDays)
    {
        await using JobFleet fleet = await CreateAsync(members: 3);
        fleet.Register = static store => store.AddJob<Report>("report", "0 2 * * *", "UTC", MissedRuns.RunAll);
        fleet.ClockErrors[replica] = TimeSpan.FromDays(errorDays);
        await fleet.StartAsync();
        await fleet.UntilAsync(state => state.FindNextDueTime(Daily()) == First, "the job follows the correct clocks");

        foreach (DateTimeOffset due in Days(First, 5))
        {
            await fleet.RunAtAsync(due);
            await fleet.DeployAsync();
        }

        Assert.Equal(Days(First, 5), await fleet.ListCompletedAsync());
        Assert.Equal(HealthStatus.Degraded, (await fleet.CheckAsync(replica)).Status);
        await Until.True(async () => (await fleet.CheckAsync(1)).Status == HealthStatus.Healthy, "a correct replica is healthy");
    }

    [Fact]
    public void A_replica_with_a_fast_clock_that_restarts_first_does_not_run_the_job_early()
    {
        using SimulatedJobFleet fleet = new(members: 3);
        fleet.Start();
        fleet.Stop();

        fleet.ClockErrors[0] = TimeSpan.FromDays(400);
        fleet.Start();
        fleet.RunAt(First);

        Assert.Equal([First], fleet.ListCompleted());
    }

    [Long]
    [Fact]
    public async Task The_last_of_three_replicas_runs_the_job_alone()
    {
        await using JobFleet fleet = await CreateAsync(members: 3);
        await fleet.StartAsync();

        await fleet.StopAsync(0);
        await fleet.StopAsync(1);
        await fleet.RunAtAsync(First);

        Assert.Equal([First], await fleet.ListCompletedAsync());
    }

    [Fact]
    public void A_job_runs_although_one_of_two_clocks_is_far_behind()
    {
        using SimulatedJobFleet fleet = new(members: 2);
        fleet.ClockErrors[1] = TimeSpan.FromDays(-400);
        fleet.Start();

        fleet.RunAt(First);

        Assert.Equal([First], fleet.ListCompleted());
    }

    [Long]
    [Fact]
    public async Task After_a_fast_clock_is_corrected_a_job_resumes_without_repeating_its_early_run()
    {
        await using JobFleet fleet = await CreateAsync(members: 1);
        await fleet.StartAsync();
        await fleet.RunAtAsync(First);
        fleet.ClockErrors[0] = TimeSpan.FromDays(3);
        await fleet.DeployAsync();
        await fleet.UntilCompletedAsync(First.AddDays(3));

        fleet.ClockErrors[0] = TimeSpan.Zero;
        await fleet.DeployAsync();
        await fleet.UntilAsync(static state => state.Cursor == First, "the job has moved back");
        await fleet.RunAtAsync(First.AddDays(1));
        await fleet.RunAtAsync(First.AddDays(2));
        Assert.Equal(First.AddDays(4), JobState.Deserialize((await fleet.Store.GetAsync(StateKey))!).FindNextDueTime(Daily()));
        await fleet.RunAtAsync(First.AddDays(4));

        Assert.Equal(((int[])[0, 3, 1, 2, 4]).Select(static day => First.AddDays(day)), await fleet.ListCompletedAsync());
    }

    [Long]
    [Fact]
    public async Task A_clock_that_is_temporarily_set_back_causes_no_repeated_or_spurious_runs()
    {
        await using JobFleet fleet = await CreateAsync(members: 1);
        fleet.Register = static store => store.AddJob<Report>("report", "0 2 * * *", "UTC", MissedRuns.RunAll);
        await fleet.StartAsync();
        await fleet.RunAtAsync(First.AddDays(1));
        fleet.ClockErrors[0] = TimeSpan.FromDays(-400);
        await fleet.DeployAsync();
        await fleet.UntilAsync(static state => state.Cursor < First, "the job has moved back");

        fleet.ClockErrors[0] = TimeSpan.Zero;
        await fleet.RunAtAsync(First.AddDays(2));

        Assert.Equal(Days(First, 3), await fleet.ListCompletedAsync());
    }

    private static DateTimeOffset[] Days(DateTimeOffset first, int count) => [.. Enumerable.Range(0, count).Select(day => first.AddDays(day))];

    private static JobSchedule Daily() => JobScheduleTests.Create(new() { Cron = "0 2 * * *", TimeZone = "UTC" });
}

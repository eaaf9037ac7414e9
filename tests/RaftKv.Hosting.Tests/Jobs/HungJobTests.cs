using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Jobs;
using RaftKv.Transactions;
using static RaftKv.Hosting.Tests.Jobs.JobFleet;

namespace RaftKv.Hosting.Tests.Jobs;

/// <summary>A run that never returns, and ignores its token.</summary>
public sealed class HungJobTests
{
    private static readonly DateTimeOffset First = Time("2031-01-01 13:00");

    [Theory]
    [InlineData("0 * * * *", 60)]
    [InlineData("0 13 1 * *", 24 * 60)]
    public void A_hung_run_is_reported_on_every_replica_after_its_next_due_time_or_a_day(string cron, int minutes)
    {
        using SimulatedJobFleet fleet = Hang(members: 2, cron);
        fleet.Now = First.AddMinutes(minutes);
        Assert.All([0, 1], replica => Assert.Equal(HealthStatus.Healthy, fleet.Check(replica).Status));

        fleet.Now += TimeSpan.FromMinutes(2);

        Assert.All([0, 1], replica => Assert.Equal(HealthStatus.Degraded, fleet.Check(replica).Status));
        Assert.Contains("has not returned", fleet.Check(1).Description, StringComparison.Ordinal);
    }

    [Fact]
    public void Deleting_the_state_frees_the_job()
    {
        using SimulatedJobFleet fleet = Hang(members: 1);

        fleet.Await(fleet.Store.DeleteAsync(StateKey).AsTask());
        fleet.Run(seconds: 10);
        fleet.Now = First.AddHours(1);

        Assert.Equal([First.AddHours(1)], fleet.ListCompleted());
    }

    [Fact]
    public void A_lone_replica_that_lost_its_registration_starts_the_run_again_after_a_minute()
    {
        using SimulatedJobFleet fleet = Hang(members: 1);

        fleet.Await(fleet.Store.DeleteAsync(KeyRange.Prefix("raftkv/jobs/report/replicas/")).AsTask());
        fleet.Run(seconds: 50);
        Assert.Single(fleet.Attempts);
        fleet.Run(seconds: 10);

        Assert.Equal([First], fleet.ListCompleted());
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void A_canceled_run_starts_again_and_no_due_time_is_dropped(int members)
    {
        using SimulatedJobFleet fleet = Hang(members);
        fleet.Now = First.AddHours(9);
        JobStatus hung = fleet.Status;
        string replica = $"{Environment.MachineName}/{Environment.ProcessId}";
        Assert.Equal((true, new RunningJob(fleet.Attempts[0].FencingToken, replica, First, TimeSpan.FromHours(9), null)), (hung.IsHung, hung.Run));

        Assert.Equal(
            JobOperationOutcome.Refused, fleet.Await(fleet.Operations.CancelRunAsync("report", hung.Run!.FencingToken - 1, default)).Outcome);
        Assert.Equal(JobOperationOutcome.Done, fleet.Await(fleet.Operations.CancelRunAsync("report", hung.Run.FencingToken, default)).Outcome);

        Assert.Equal(Enumerable.Range(0, 10).Select(static hours => First.AddHours(hours)), fleet.ListCompleted());
        Assert.Equal((HealthStatus.Healthy, members), (fleet.Check(0).Status, fleet.Status.Replicas));
        Assert.Throws<InvalidOperationException>(() => fleet.Attempts[0].CommitOnCompletion(Transaction.Always()));
    }

    [Fact]
    public void A_run_that_exceeds_its_timeout_fails_and_is_retried()
    {
        using SimulatedJobFleet fleet = Hang(members: 1, timeout: TimeSpan.FromSeconds(20));

        fleet.Run(seconds: 22);

        Assert.Single(fleet.Attempts);
        Assert.Equal([First], fleet.ListCompleted());
        Assert.Equal("TimeoutException: The run did not finish within its timeout of 00:00:20.", fleet.Status.LastFailure?.Error);
        Assert.Single(fleet.Log.Lines, static line => line.Contains("is abandoned", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(-1)]
    [InlineData(31)]
    public void A_timeout_out_of_range_is_rejected(int days) => Assert.Throws<ArgumentException>(() => new RaftKvBuilder(new ServiceCollection())
        .AddJob<Report>("report", TimeSpan.FromHours(1), new JobOptions { Timeout = TimeSpan.FromDays(days) }));

    [Fact]
    public async Task A_run_that_blocks_its_thread_can_be_canceled()
    {
        await using JobFleet fleet = await CreateAsync(members: 1, "2031-01-02 01:59:59");
        fleet.Work = (_, cancel) => Task.FromResult(fleet.Attempts.Count == 1 && cancel.WaitHandle.WaitOne());
        await fleet.StartAsync();
        fleet.Clock.Advance(TimeSpan.FromSeconds(1));
        await Until.True(() => !fleet.Attempts.IsEmpty, "the run has started");

        await new JobAdministrator(fleet.Store, fleet.Clock).CancelRunAsync("report", null, default);

        await fleet.UntilCompletedAsync(fleet.Clock.GetUtcNow());
        Assert.NotEqual($"{fleet.Attempts.First().FencingToken}", (await fleet.Store.GetAsync($"done/{fleet.Clock.GetUtcNow():O}"))!.ValueText);
    }

    private static SimulatedJobFleet Hang(int members, string cron = "0 * * * *", TimeSpan? timeout = null)
    {
        JobOptions options = new() { Missed = MissedRuns.RunAll, Timeout = timeout };
        SimulatedJobFleet fleet = new(members);
        fleet.Register = store => store.AddJob<SimulatedJobFleet.Report>("report", cron, "UTC", options);
        fleet.Work = (_, _) => fleet.Attempts.Count == 1 ? fleet.Disposing : Task.CompletedTask;
        fleet.Start();
        fleet.Now = First;
        fleet.Run(seconds: 2);
        Assert.Single(fleet.Attempts);
        return fleet;
    }
}

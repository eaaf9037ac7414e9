using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Jobs;
using RaftKv.Housekeeping;
using RaftKv.Transactions;
using static RaftKv.Hosting.Tests.Jobs.JobFleet;

namespace RaftKv.Hosting.Tests.Jobs;

/// <summary>How runs end after a timeout, on a full store and beside another application. In virtual time.</summary>
public sealed class JobOutcomeTests
{
    private static readonly DateTimeOffset First = Time("2031-01-02 02:00");

    [Fact]
    public void A_run_that_returns_because_of_its_timeout_commits_nothing_and_is_retried()
    {
        using SimulatedJobFleet fleet = new(members: 1);
        fleet.Register = static store =>
            store.AddJob<SimulatedJobFleet.Report>("report", "0 2 * * *", "UTC", new JobOptions { Timeout = TimeSpan.FromSeconds(2) });
        fleet.Work = async (run, token) =>
        {
            while (fleet.Attempts.Count == 1 && !token.IsCancellationRequested)
                await Task.Delay(TimeSpan.FromMilliseconds(100), fleet.Store.TimeProvider, CancellationToken.None);
            run.CommitOnCompletion(Transaction.Always(Operation.Put("work", token.IsCancellationRequested ? "partial" : "whole")));
        };
        fleet.Start();

        fleet.RunAt(First);

        Assert.Equal("whole", fleet.Await(fleet.Store.GetAsync("work").AsTask())?.ValueText);
        Assert.StartsWith("TimeoutException", fleet.Status.LastFailure?.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void A_job_that_only_deletes_starts_and_runs_on_a_full_store()
    {
        using SimulatedJobFleet fleet = new(members: 1);
        fleet.Register = static store => store.AddJob<Cleanup>("report", "0 2 * * *", "UTC");
        fleet.Await(fleet.Store.PutAsync("old", "data").AsTask());
        SetFull(fleet, true);
        fleet.Start();

        fleet.RunAt(First);

        Assert.Null(fleet.Await(fleet.Store.GetAsync("old").AsTask()));
    }

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 2)]
    public void A_job_that_puts_waits_for_space_without_failing_or_repeating(bool putsDirectly, int attempts)
    {
        using SimulatedJobFleet fleet = new(members: 1);
        fleet.Work = (_, token) => putsDirectly ? fleet.Store.PutAsync("direct", "", token).AsTask() : Task.CompletedTask;
        fleet.Start();
        SetFull(fleet, true);

        fleet.Now = First;
        fleet.Run(seconds: 20);
        Assert.Empty(fleet.ListCompleted());
        Assert.Contains("quota", fleet.Check(0).Description, StringComparison.Ordinal);
        SetFull(fleet, false);
        fleet.RunUntilCompleted(First);

        Assert.Equal((attempts, null), (fleet.Attempts.Count, fleet.Status.LastFailure));
    }

    [Fact]
    public void A_completion_function_runs_again_after_a_conflict_and_the_job_does_not()
    {
        using SimulatedJobFleet fleet = new(members: 1);
        fleet.Work = (run, _) =>
        {
            run.CommitOnCompletion(async transaction =>
            {
                if (await transaction.GetAsync("total") is { } total)
                    transaction.Put("total", $"{total} and more");
                else
                    await fleet.Store.PutAsync("total", "some");
            });
            return Task.CompletedTask;
        };
        fleet.Start();

        fleet.RunAt(First);

        Assert.Equal((1, "some and more"), (fleet.Attempts.Count, fleet.Await(fleet.Store.GetAsync("total").AsTask())?.ValueText));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Skipping_gives_up_a_failing_run_and_no_other(bool isExtraRun)
    {
        using SimulatedJobFleet fleet = new(members: 1);
        fleet.Work = (run, _) => run.DueTime <= First ? throw new IOException() : Task.CompletedTask;
        fleet.Start();
        Assert.Equal(JobOperationOutcome.Refused, fleet.Await(fleet.Operations.SkipRunAsync("report", default)).Outcome);
        if (isExtraRun)
            fleet.Await(fleet.Operations.RunNowAsync("report", default));
        else
            fleet.Now = First;
        fleet.RunUntil(static state => state.Failures == 2);
        fleet.Now = First.AddDays(1);

        Assert.Equal(JobOperationOutcome.Done, fleet.Await(fleet.Operations.SkipRunAsync("report", default)).Outcome);

        Assert.Equal([First.AddDays(1)], fleet.ListCompleted());
        Assert.Equal(HealthStatus.Healthy, fleet.Check(0).Status);
    }

    [Fact]
    public void A_job_whose_name_another_application_uses_with_another_schedule_is_reported_after_ten_minutes()
    {
        using SimulatedJobFleet fleet = new(members: 2);
        fleet.Start(0);
        fleet.Register = static store => store.AddJob<SimulatedJobFleet.Report>("report", "0 5 * * *", "UTC");
        fleet.Start(1);
        fleet.Now += TimeSpan.FromMinutes(9);
        fleet.Run(seconds: 2);
        Assert.Equal(HealthStatus.Healthy, fleet.Check(1).Status);

        fleet.Now += TimeSpan.FromMinutes(2);
        fleet.Run(seconds: 3);

        Assert.Equal((HealthStatus.Healthy, HealthStatus.Degraded), (fleet.Check(0).Status, fleet.Check(1).Status));
        Assert.Single(fleet.Log.Lines, static line => line.Contains("UseWorkPrefix", StringComparison.Ordinal));
    }

    [Fact]
    public void Applications_with_different_prefixes_each_run_their_job_of_the_same_name()
    {
        using SimulatedJobFleet fleet = new(members: 2);
        fleet.Start(0);
        fleet.Register = static store => store.AddJob<SimulatedJobFleet.Report>("report", "0 5 * * *", "UTC").UseWorkPrefix("shop/");
        fleet.Start(1);

        fleet.Now = First.AddHours(3);

        Assert.Equal([First, First.AddHours(3)], fleet.ListCompleted().Order());
        Assert.NotNull(fleet.Await(fleet.Store.GetAsync("shop/jobs/report/state").AsTask()));
    }

    [Theory]
    [InlineData("")]
    [InlineData("/")]
    [InlineData("shop")]
    [InlineData("sh\nop/")]
    public void An_invalid_prefix_is_rejected(string prefix) =>
        Assert.Throws<ArgumentException>(() => new RaftKvBuilder(new ServiceCollection()).UseWorkPrefix(prefix));

    private static void SetFull(SimulatedJobFleet fleet, bool isFull)
    {
        fleet.Await(SetAsync());

        async Task<bool> SetAsync()
        {
            if (isFull)
                await fleet.Store.Alarms.RaiseAsync(AlarmKind.NoSpace);
            else
                await fleet.Store.Alarms.EndAsync(AlarmKind.NoSpace);
            return isFull;
        }
    }

    internal sealed class Cleanup : IScheduledJob
    {
        public Task RunAsync(JobRun run, CancellationToken cancellationToken)
        {
            run.CommitOnCompletion(Transaction.Always(Operation.Delete("old")));
            return Task.CompletedTask;
        }
    }
}

using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Jobs;
using static RaftKv.Hosting.Jobs.JobOperationOutcome;
using static RaftKv.Hosting.Tests.Jobs.JobFleet;

namespace RaftKv.Hosting.Tests.Jobs;

/// <summary>Pausing, triggering, canceling, removing and draining a job.</summary>
public sealed class JobOperationTests : IDisposable
{
    private static readonly DateTimeOffset First = Time("2031-01-02 02:00");

    private readonly SimulatedJobFleet _fleet = new(members: 2);

    private JobAdministrator Jobs => _fleet.Operations;

    [Theory]
    [InlineData(MissedRuns.RunOnce, 1)]
    [InlineData(MissedRuns.RunAll, 3)]
    public void A_pause_outlasts_deployments_and_its_due_times_count_as_missed(MissedRuns missed, int runs)
    {
        _fleet.Register = store => store.AddJob<SimulatedJobFleet.Report>("report", "0 2 * * *", "UTC", missed);
        _fleet.Start();

        Expect(Done, Jobs.PauseAsync);
        _fleet.Now = First.AddDays(2);
        _fleet.Deploy();
        Expect(Refused, Jobs.RunNowAsync);
        Assert.Empty(_fleet.ListCompleted());
        Assert.Equal((true, false, HealthStatus.Healthy), (_fleet.Status.IsPaused, _fleet.Status.IsOverdue, _fleet.Check(0).Status));
        Expect(Done, Jobs.ResumeAsync);

        Assert.Equal(new[] { First, First.AddDays(1), First.AddDays(2) }.TakeLast(runs), _fleet.ListCompleted());
    }

    [Fact]
    public void A_run_that_is_canceled_during_a_pause_starts_again_only_after_the_pause()
    {
        _fleet.Work = (_, _) => _fleet.Attempts.Count == 1 ? _fleet.Disposing : Task.CompletedTask;
        StartRun();

        Expect(Done, Jobs.PauseAsync);
        Expect(Done, CancelAsync);
        Assert.Empty(_fleet.ListCompleted());
        Expect(Refused, CancelAsync);
        Expect(Done, Jobs.ResumeAsync);

        Assert.Equal([First], _fleet.ListCompleted());
    }

    [Fact]
    public void Extra_runs_have_due_times_of_their_own_and_leave_the_schedule_alone()
    {
        Requires.IanaTimeZones();
        _fleet.Register = static store => store.AddJob<SimulatedJobFleet.Report>("report", "0 3 * * *", "Europe/Berlin");
        _fleet.Start();
        // The operator's clock shows exactly a later due time.
        _fleet.ClockErrors[0] = First.AddDays(1) - _fleet.Now;

        Expect(Done, Jobs.RunNowAsync);
        Expect(Done, Jobs.RunNowAsync);
        _fleet.ClockErrors[0] = TimeSpan.Zero;
        _fleet.RunAt(First);
        _fleet.RunAt(First.AddDays(1));

        Assert.Equal([First.AddDays(1).AddMilliseconds(1), First.AddDays(1).AddMilliseconds(2), First, First.AddDays(1)], _fleet.ListCompleted());
        Assert.All(_fleet.Attempts, static run => Assert.Equal(TimeSpan.FromHours(1), run.DueTime.Offset));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Long"])]
    public void Running_a_failing_job_now_ends_its_backoff_and_adds_no_run(bool isExtraRun)
    {
        _fleet.Work = (_, _) => _fleet.Attempts.Count <= 6 ? throw new IOException("No printer.") : Task.CompletedTask;
        _fleet.Start();
        if (isExtraRun)
            Expect(Done, Jobs.RunNowAsync);
        else
            _fleet.Now = First;
        _fleet.RunUntil(static state => state.Failures == 6);
        Assert.Empty(_fleet.ListCompleted());

        Expect(Done, Jobs.RunNowAsync);

        Assert.Equal([_fleet.Now], _fleet.ListCompleted());
    }

    [Fact]
    public void A_job_is_removed_only_when_no_replica_registers_it()
    {
        _fleet.Start();
        Expect(Done, Jobs.PauseAsync);
        Expect(Refused, Jobs.RemoveAsync);
        Assert.Equal(NotFound, _fleet.Await(Jobs.PauseAsync("report/replicas", default)).Outcome);
        _fleet.Stop();

        Expect(Done, Jobs.RemoveAsync);

        Expect(NotFound, Jobs.PauseAsync);
        Assert.Equal(0, _fleet.Await(_fleet.Store.CountAsync(KeyRange.Prefix(JobKeys.RootPrefix)).AsTask()));
    }

    [Fact]
    public void A_replica_that_begins_to_stop_finishes_its_run_and_starts_no_other()
    {
        using CancellationTokenSource draining = new();
        TaskCompletionSource finished = new();
        CancellationToken token = default;
        _fleet.Draining = draining.Token;
        _fleet.Work = (_, cancel) =>
        {
            token = cancel;
            return finished.Task;
        };
        StartRun();

        draining.Cancel();
        _fleet.Now += TimeSpan.FromDays(1);
        _fleet.Run(seconds: 10);
        Assert.False(token.IsCancellationRequested);
        finished.SetResult();

        Assert.Equal([First], _fleet.ListCompleted());
        Assert.Equal(0, _fleet.Status.Replicas);
    }

    public void Dispose() => _fleet.Dispose();

    private Task<JobOperationResult> CancelAsync(string name, CancellationToken token) => Jobs.CancelRunAsync(name, null, token);

    private void StartRun()
    {
        _fleet.Start();
        _fleet.Now = First;
        _fleet.Run(seconds: 2);
    }

    private void Expect(JobOperationOutcome outcome, Func<string, CancellationToken, Task<JobOperationResult>> operation)
    {
        JobOperationResult change = _fleet.Await(operation("report", default));
        Assert.Equal(outcome, change.Outcome);
        _fleet.Run(seconds: 1);
    }
}

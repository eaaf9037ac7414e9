using RaftKv.Transactions;
using static RaftKv.Hosting.Tests.Jobs.JobFleet;

namespace RaftKv.Hosting.Tests.Jobs;

/// <summary>Runs that return after their token was canceled. In virtual time.</summary>
public sealed class InterruptedJobTests
{
    private static readonly DateTimeOffset First = Time("2031-01-02 02:00");

    [Fact]
    public void A_run_that_returns_at_a_shutdown_commits_nothing_and_runs_again()
    {
        using SimulatedJobFleet fleet = StartRun(members: 1, static _ => { });

        fleet.Deploy();

        AssertCompletedBy(fleet, attempt: 2);
        Assert.Null(fleet.Status.LastFailure);
    }

    [Fact]
    public void A_run_that_is_marked_finished_completes_at_a_shutdown()
    {
        using SimulatedJobFleet fleet = StartRun(members: 1, static run => run.MarkFinished(), lingerSeconds: 20);

        fleet.Deploy();

        AssertCompletedBy(fleet, attempt: 1);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_run_that_returns_after_its_replica_has_lost_the_cluster_commits_nothing_and_runs_again(bool marksFinished)
    {
        using SimulatedJobFleet fleet = StartRun(members: 3, marksFinished ? static run => run.MarkFinished() : static _ => { });

        LoseHold(fleet);

        AssertCompletedBy(fleet, attempt: 2);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_mark_has_no_effect_after_the_timeout(bool stopsFirst)
    {
        JobOptions options = new() { Timeout = TimeSpan.FromSeconds(2) };
        using SimulatedJobFleet fleet = StartRun(members: 1, static run => run.MarkFinished(), options, lingerSeconds: 3);

        if (stopsFirst)
            fleet.Deploy();

        AssertCompletedBy(fleet, attempt: 2);
    }

    [Fact]
    public void The_mark_has_no_effect_after_an_operator_has_canceled_the_run()
    {
        using SimulatedJobFleet fleet = StartRun(members: 1, static run => run.MarkFinished(), lingerSeconds: 2);

        fleet.Await(fleet.Operations.CancelRunAsync("report", fleet.Attempts[0].FencingToken, default));
        fleet.Deploy();

        AssertCompletedBy(fleet, attempt: 2);
    }

    [Fact]
    public void A_run_that_is_marked_finished_and_then_throws_runs_again()
    {
        using SimulatedJobFleet fleet = StartRun(members: 1, static run =>
        {
            run.MarkFinished();
            throw new IOException();
        });

        fleet.Deploy();

        AssertCompletedBy(fleet, attempt: 2);
    }

    // Only the first replica has the job. Its first attempt works until it is canceled, and then for the given time.
    private static SimulatedJobFleet StartRun(int members, Action<JobRun> beforeReturn, JobOptions? options = null, int lingerSeconds = 0)
    {
        SimulatedJobFleet fleet = new(members);
        fleet.Register = store => store.AddJob<SimulatedJobFleet.Report>("report", "0 2 * * *", "UTC", options ?? new JobOptions());
        fleet.Work = async (run, token) =>
        {
            int attempt = fleet.Attempts.Count;
            run.CommitOnCompletion(Transaction.Always(Operation.Put("attempt", $"{attempt}")));
            if (attempt > 1)
                return;
            while (!token.IsCancellationRequested)
                await Task.Delay(TimeSpan.FromMilliseconds(100), fleet.Store.TimeProvider, CancellationToken.None);
            await Task.Delay(TimeSpan.FromSeconds(lingerSeconds), fleet.Store.TimeProvider, CancellationToken.None);
            beforeReturn(run);
        };
        fleet.Start(0);
        fleet.Now = First;
        fleet.RunUntil(_ => fleet.Attempts.Count == 1);
        return fleet;
    }

    private static void LoseHold(SimulatedJobFleet fleet)
    {
        fleet.Isolate(0);
        fleet.Run(seconds: 10);
        fleet.Heal();
    }

    private static void AssertCompletedBy(SimulatedJobFleet fleet, int attempt)
    {
        fleet.RunUntilCompleted(First);
        Assert.Equal(($"{attempt}", attempt), (fleet.Await(fleet.Store.GetAsync("attempt").AsTask())?.ValueText, fleet.Attempts.Count));
    }
}

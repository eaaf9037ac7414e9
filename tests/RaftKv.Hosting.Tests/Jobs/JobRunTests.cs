using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Client;
using RaftKv.Etcd;
using RaftKv.Hosting.Jobs;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Transactions;
using static RaftKv.Hosting.Tests.Jobs.JobFleet;

namespace RaftKv.Hosting.Tests.Jobs;

/// <summary>What becomes of a run that fails, is interrupted or loses its replica.</summary>
public sealed class JobRunTests
{
    private static readonly DateTimeOffset First = Time("2031-01-02 02:00");

    [Fact]
    public void A_unit_test_constructs_a_run_and_inspects_what_it_would_commit()
    {
        JobRun run = new(First);
        Operation[] writes = [Operation.Put("a", "1"), Operation.Delete("b")];

        run.CommitOnCompletion(Transaction.When(Compare.Version("a").Equal(0)).Then(writes[0]));
        Assert.Single(run.CompletionTransaction.Compares);
        run.CommitOnCompletion(Transaction.Always(writes[1]));

        Assert.Equal(writes, run.CompletionTransaction.Success);
    }

    [Fact]
    public async Task A_failed_run_is_reported_and_retried_with_backoff_without_stopping_the_host()
    {
        await using JobFleet fleet = await CreateAsync(members: 1);
        fleet.Work = static (_, _) => throw new IOException("No printer.");
        await fleet.StartAsync();
        fleet.Clock.SetUtcNow(First);

        foreach ((int earlier, int seconds) in ((int[])[1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300]).Index())
        {
            DateTimeOffset retry = fleet.Clock.GetUtcNow().AddSeconds(seconds);
            await Until.True(async () => retry.Equals((await fleet.CheckAsync(0)).Data.GetValueOrDefault("nextRun")), $"{retry:O} is planned");
            Assert.Equal(HealthStatus.Degraded, (await fleet.CheckAsync(0)).Status);
            Assert.Empty(await fleet.ListCompletedAsync());
            Assert.Equal(earlier + 1, fleet.Attempts.Count);
            if (earlier == 10)
                fleet.Work = static (_, _) => Task.CompletedTask;
            fleet.Clock.SetUtcNow(retry);
        }
        await Until.True(async () => (await fleet.CheckAsync(0)).Status == HealthStatus.Healthy, "the job has recovered");

        Assert.Equal([First], await fleet.ListCompletedAsync());
        IReadOnlyDictionary<string, object> data = (await fleet.CheckAsync(0)).Data;
        Assert.Equal([First, First.AddDays(1), "IOException: No printer."], [data["lastRun"], data["nextRun"], data["lastError"]]);
        Assert.Equal(11, fleet[0].Log.Lines.Count(static line => line.StartsWith("The job report failed", StringComparison.Ordinal)));
        Assert.False(fleet[0].Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested);
    }

    [Fact]
    public async Task A_failed_run_is_retried_on_another_replica()
    {
        await using JobFleet fleet = await CreateAsync(members: 2, "2031-01-02 01:59:59");
        fleet.Work = (_, _) => fleet.Attempts.Count == 1 ? throw new IOException("No printer here.") : Task.CompletedTask;
        await fleet.StartAsync();
        fleet.Clock.SetUtcNow(First);
        await fleet.UntilAsync(static state => state.Failures == 1, "the run has failed");

        fleet.Clock.Advance(TimeSpan.FromSeconds(1));

        await Until.True(() => fleet[1].Log.Lines.Any(static line => line.Contains("report completed", StringComparison.Ordinal)), "it is done");
        Assert.Equal([First], await fleet.ListCompletedAsync());
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3, Traits = ["Category", "Long"])]
    public async Task An_interrupted_run_restarts_with_the_same_due_time_and_a_higher_fencing_token(int members)
    {
        await using JobFleet fleet = await CreateAsync(members, "2031-01-02 01:59:59");
        fleet.Work = static (_, cancel) => Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancel);
        await fleet.StartAsync();
        fleet.Clock.SetUtcNow(First);
        await Until.True(() => !fleet.Attempts.IsEmpty, "the run has started");

        await fleet.StopAsync();
        fleet.Clock.Advance(TimeSpan.FromDays(3));
        fleet.Work = static (_, _) => Task.CompletedTask;
        await fleet.StartAsync();
        await fleet.UntilCompletedAsync(First.AddDays(3));

        Assert.Equal([First, First.AddDays(3)], await fleet.ListCompletedAsync());
        long[] tokens = [.. fleet.Attempts.Select(static run => run.FencingToken)];
        Assert.Equal(tokens.Distinct().Order(), tokens);
    }

    [Long]
    [Fact]
    public async Task A_run_that_finishes_during_shutdown_is_not_started_elsewhere()
    {
        await using JobFleet fleet = await CreateAsync(members: 3, "2031-01-02 01:59:59");
        fleet.Work = static async (run, cancel) =>
        {
            await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancel).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            run.MarkFinished();
        };
        await fleet.StartAsync();
        fleet.Clock.SetUtcNow(First);
        await Until.True(() => !fleet.Attempts.IsEmpty, "the run has started");

        await fleet.DeployAsync();

        Assert.Equal([First], await fleet.ListCompletedAsync());
        Assert.Single(fleet.Attempts);
    }

    [Long]
    [Fact]
    public async Task A_run_that_ignores_its_cancellation_commits_nothing_after_another_replica_has_taken_over()
    {
        await using JobFleet fleet = await CreateAsync(members: 2, "2031-01-02 01:59:59");
        TaskCompletionSource resume = new();
        fleet.Work = (_, _) => fleet.Attempts.Count == 1 ? resume.Task : Task.CompletedTask;
        await fleet.StartAsync();
        fleet.Clock.SetUtcNow(First);
        await Until.True(() => !fleet.Attempts.IsEmpty, "the run has started");

        fleet.Clock.Advance(TimeSpan.FromMinutes(1));
        await fleet.UntilCompletedAsync(First);
        resume.SetResult();
        await fleet.StopAsync();

        Assert.Equal([First], await fleet.ListCompletedAsync());
        Assert.Equal($"{fleet.Attempts.Last().FencingToken}", (await fleet.Store.GetAsync($"done/{First:O}"))!.ValueText);
        Assert.Throws<InvalidOperationException>(() => fleet.Attempts.First().CommitOnCompletion(Transaction.Always()));
    }

    [Theory]
    [InlineData("condition", "A condition of the transaction")]
    [InlineData("duplicate", "InvalidRequestException")]
    [InlineData("else", "must not have an Else branch")]
    public async Task A_transaction_that_cannot_be_committed_fails_the_run_and_writes_nothing(string flaw, string error)
    {
        await using JobFleet fleet = await CreateAsync(members: 1);
        fleet.Work = (run, _) =>
        {
            run.CommitOnCompletion(flaw switch
            {
                "condition" => Transaction.When(Compare.Version("missing").Equal(1)),
                "duplicate" => Transaction.Always(Operation.Put("twice", "1"), Operation.Put("twice", "2")),
                _ => Transaction.When().Else(Operation.Get("other")),
            });
            return Task.CompletedTask;
        };
        await fleet.StartAsync();

        fleet.Clock.SetUtcNow(First);

        await Until.True(async () => (await fleet.CheckAsync(0)).Description!.Contains(error, StringComparison.Ordinal), "the error is reported");
        Assert.Empty(await fleet.ListCompletedAsync());
    }

    [Fact]
    public async Task A_completion_with_an_unknown_outcome_commits_once_and_does_not_rerun_the_job()
    {
        await using JobFleet fleet = await CreateAsync(members: 1);
        int losses = 0;
        fleet.Connect = member => new Interposed(member)
        {
            After = call => call == "Transact" && !fleet.Attempts.IsEmpty && Interlocked.Increment(ref losses) == 1
                ? throw new RaftKvException("The response is lost.", WriteOutcome.Unknown) { Error = RaftKvError.Timeout }
                : Task.CompletedTask,
        };
        await fleet.StartAsync();

        await fleet.RunAtAsync(First);
        await fleet.RunAtAsync(First.AddDays(1));

        Assert.Equal([First, First.AddDays(1)], await fleet.ListCompletedAsync());
        Assert.Equal(2, fleet.Attempts.Count);
    }

    [Long]
    [Fact]
    public async Task A_corrupt_job_state_is_reported_and_the_job_resumes_when_its_key_is_deleted()
    {
        await using JobFleet fleet = await CreateAsync(members: 1);
        await fleet.StartAsync();

        await fleet.Store.PutAsync(StateKey, "garbage");
        await Until.True(async () => (await fleet.CheckAsync(0)).Description!.Contains(StateKey, StringComparison.Ordinal), "the key is reported");
        await fleet.Store.DeleteAsync(StateKey);
        await fleet.UntilAsync(static _ => true, "the job has a new state");
        await fleet.RunAtAsync(First);

        Assert.Equal([First], await fleet.ListCompletedAsync());
    }

    [Fact]
    public async Task A_job_runs_over_a_remote_client()
    {
        await using JobFleet fleet = await CreateAsync(members: 1);
        IPEndPoint address = FreePorts.Pick(1)[0];
        WebApplicationBuilder builder = WebApplication.CreateBuilder();
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton(fleet.Store).AddEtcdApi().AddEtcdServer(address);
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using WebApplication server = builder.Build();
        await server.StartAsync();
        await using RaftKvClient client = new(new RaftKvClientOptions { EndPoints = $"{address}", RequestTimeout = TimeSpan.FromMinutes(1) });
        fleet.Connect = _ => client;
        await fleet.StartAsync();

        await fleet.RunAtAsync(First);
        await fleet.DeployAsync();
        await fleet.RunAtAsync(First.AddDays(1));
        JobAdministrator operations = new(client, fleet.Clock);
        await Until.True(async () => (await operations.RunNowAsync("report", default)).Outcome == JobOperationOutcome.Done, "a run is requested");
        await fleet.UntilCompletedAsync(First.AddDays(1).AddMilliseconds(1));
        await fleet.StopAsync();

        Assert.Equal([First, First.AddDays(1), First.AddDays(1).AddMilliseconds(1)], await fleet.ListCompletedAsync());
    }
}

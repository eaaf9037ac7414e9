using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Hosting;

namespace RaftKv.WebConsole.Tests;

/// <summary>The list of scheduled jobs.</summary>
public sealed class JobTests
{
    [Fact]
    public async Task Non_confidential_jobs_are_listed_with_their_last_run_next_run_and_last_error()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(add: static store => store
            .AddJob<FailsAfterOneRun>("report", TimeSpan.FromMilliseconds(100)).AddJob<FailsAfterOneRun>("secret", "0 2 29 2 *", "UTC")
            .Services.AddSingleton<FailsAfterOneRun>().AddSingleton(new ConfidentialPrefix("raftkv/jobs/secret/")));
        await host.Store.PutAsync("raftkv/jobs/torn/state", "{");
        await Until.True(async () => await host.Store.GetAsync("raftkv/jobs/secret/state") is not null, "the confidential job is stored");

        JsonArray jobs = [];
        await Until.True(async () => (jobs = (await host.GetAsync("api/jobs"))["jobs"]!.AsArray())[0]!["lastFailure"] is not null, "a run fails");

        Assert.Equal(["report", "torn"], jobs.Select(static job => (string?)job!["name"]));
        JsonNode report = jobs[0]!;
        Assert.Equal("IOException: No printer.", (string?)report["lastFailure"]!["error"]);
        Assert.True((DateTimeOffset)report["nextRun"]! > (DateTimeOffset)report["lastRun"]!["dueTime"]!);
        Assert.Equal(1, (int)report["replicas"]!);
        Assert.Contains("is not the state of a job", (string?)jobs[1]!["problem"], StringComparison.Ordinal);
    }

    internal sealed class FailsAfterOneRun : IScheduledJob
    {
        private int _runs;

        public Task RunAsync(JobRun run, CancellationToken cancellationToken) =>
            ++_runs == 1 ? Task.CompletedTask : throw new IOException("No printer.");
    }
}

using System.Globalization;
using System.Net;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting.Jobs;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Released.Tests;

/// <summary>A replica with the libraries of the last release and a replica with today's share a job.</summary>
public sealed class MixedJobTests
{
    private const string Name = "report";

    [Fact, External, Slow]
    public async Task Each_operation_works_on_the_released_replica_and_every_due_time_completes_once()
    {
        LibraryContext libraries = MixedObjectTests.LastRelease();
        using TemporaryFolder folder = new();
        IPEndPoint[] addresses = [.. FreePorts.Pick(2)];
        Task<Func<Task>> starting = libraries.Call<Task<Func<Task>>>(typeof(JobReplica), nameof(JobReplica.StartOldAsync), folder.Path, addresses);
        await using KeyValueStore store = await JobReplica.OpenAsync(folder.Path, 1, addresses);
        Func<Task> stopOld = await starting;
        try
        {
            await OperateAsync(store, new JobAdministrator(store, TimeProvider.System));

            IReadOnlyList<KeyValue> runs = await ListRunsAsync(store);
            long[] scheduled = [.. runs.Select(DueTicks).Where(static ticks => ticks % TimeSpan.TicksPerSecond == 0)];
            Assert.Equal(scheduled.Select((_, at) => scheduled[0] + at * TimeSpan.TicksPerSecond), scheduled);
            Assert.Equal(scheduled.Length + 1, runs.Sum(static run => run.Version));
        }
        finally
        {
            await stopOld();
        }
    }

    private static async Task OperateAsync(KeyValueStore store, JobAdministrator jobs)
    {
        await UntilAsync(static job => job.LastRun is not null, "the old replica runs the job");
        Assert.Equal(JobOperationOutcome.Refused, (await jobs.RemoveAsync(Name, default)).Outcome);

        // An interrupted attempt moves the job to the other replica, so that one starts only when the old one hangs.
        await store.PutAsync(JobReplica.Hang, "");
        string hung = "";
        await Until.True(async () => (hung = (await store.GetAsync(JobReplica.Hang))!.ValueText).Length > 0, "the old replica hangs");
        Assert.Equal(JobOperationOutcome.Done, (await jobs.PauseAsync(Name, default)).Outcome);
        using IHost current = await JobReplica.StartAsync(store, "new");
        await UntilAsync(static job => job.Replicas == 2, "both have registered");
        Assert.Equal(JobOperationOutcome.Done, (await jobs.CancelRunAsync(Name, null, default)).Outcome);
        await UntilAsync(static job => job is { Replicas: 2, Run: null }, "the canceled run has returned");
        Assert.Null(await store.GetAsync(hung));

        await jobs.ResumeAsync(Name, default);
        await Until.True(async () => (await jobs.RunNowAsync(Name, default)).Outcome == JobOperationOutcome.Done, "a run is requested");
        await UntilAsync(static job => !job.IsRunRequested, "the extra run is completed");
        Assert.Equal("new", (await store.GetAsync(hung))?.ValueText);

        await store.DeleteAsync(JobReplica.Hang);
        await current.StopAsync();
        await Until.True(async () => (await ListRunsAsync(store))[^1].ValueText == "old", "the old replica continues from the new one's state");

        Task UntilAsync(Func<JobStatus, bool> condition, string what) =>
            Until.True(async () => (await jobs.ListAsync(null, default)).Jobs is [var job] && condition(job), what);
    }

    private static long DueTicks(KeyValue run) => long.Parse(run.KeyText["runs/".Length..], CultureInfo.InvariantCulture);

    private static async Task<IReadOnlyList<KeyValue>> ListRunsAsync(KeyValueStore store) => (await store.RangeAsync(KeyRange.Prefix("runs/"))).Items;
}

using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Etcd;
using RaftKv.Hosting;
using RaftKv.Watch;

namespace RaftKv.Client.Tests.Observers;

/// <summary>A logger or listener that throws changes no result and stops nothing.</summary>
/// <remarks>Listeners see the whole process, so these tests run alone.</remarks>
[Collection(nameof(ThrowingObserverTests))]
[CollectionDefinition(nameof(ThrowingObserverTests), DisableParallelization = true)]
public sealed class ThrowingObserverTests
{
    [Fact]
    public Task Members_keep_working_if_each_logger_throws_once_during_a_transfer() => Bounded(TransferWhileLoggersThrowAsync(times: 1));

    [Fact]
    public Task Members_keep_working_and_close_if_their_loggers_keep_throwing() => Bounded(TransferWhileLoggersThrowAsync(int.MaxValue));

    [Fact]
    public async Task A_put_completes_if_a_meter_listener_throws_once()
    {
        using ThrowingObservers observers = new();
        await using ObservedCluster cluster = await ObservedCluster.OpenAsync(observers);
        observers.ThrowAt("measure raftkv.proposals", times: 1);

        await Bounded(UseStoreAsync(cluster.Stores[0], static () => Task.CompletedTask));

        Assert.Equal(1, observers.ThrownCount);
    }

    [Long]
    [Fact]
    public async Task Old_and_new_watches_work_if_the_logger_of_a_client_throws_once_during_a_restart()
    {
        await using TestServer server = await TestServer.StartProcessAsync([]);
        using ThrowingObservers observers = new("RaftKv.Client");
        observers.ThrowAt("log Rests", times: 1);

        await Bounded(RunClientAsync(server, observers, restartsServer: true));

        Assert.Equal(1, observers.ThrownCount);
    }

    [Long]
    [Theory]
    [InlineData("")]
    [InlineData("log ")]
    [InlineData("start ")]
    [InlineData("stop ")]
    public async Task A_hosted_store_runs_jobs_and_serves_clients_while_its_observers_throw(string pointPrefix)
    {
        using TemporaryFolder folder = new();
        using ThrowingObservers observers = new();
        observers.ThrowAt(pointPrefix);
        using SemaphoreSlim runs = new(0);
        IPEndPoint address = new(IPAddress.Loopback, TestServer.FreePort());
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        // ASP.NET Core logs under this name, and only the categories of RaftKv are meant to throw.
        builder.Environment.ApplicationName = "Application";
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders().SetMinimumLevel(LogLevel.Trace).AddProvider(observers);
        builder.Services.AddSingleton(runs)
            .AddRaftKv(options => (options.DataDirectory, options.Voters, options.RequestTimeout) = (folder.Path, 1, Until.WaitLimit))
            .AddJob<CountingJob>("count", TimeSpan.FromSeconds(1)).AddQueueMetrics("queue");
        builder.Services.AddEtcdApi().AddEtcdServer(address);
        await using WebApplication app = builder.Build();
        await Bounded(app.StartAsync());

        await using (RaftKvClient client = TestClient.Connect($"http://{address}", options => options.LoggerFactory = observers))
            await Bounded(UseStoreAsync(client, static () => Task.CompletedTask));
        await Until.True(() => runs.CurrentCount >= 2, "the job has run twice");

        await Bounded(app.StopAsync());
        string[] expectedPoints = ["sample etcdserverpb.KV/Range", "sample job count", "publish raftkv.queue.depth"];
        Assert.Empty(expectedPoints.Except(observers.ReachedPoints));
    }

    [Long, Slow]
    [Fact]
    public Task An_embedded_store_works_whichever_event_or_instrument_throws() => ThrowAtEachPointAsync(
        "RaftKv",
        ["log Started", "log Stopped", "publish raftkv.groups", "measure raftkv.peer.sent", "complete raftkv.reads", "stop raftkv.propose"],
        static async (observers, needsFailover) =>
        {
            await using ObservedCluster cluster = await ObservedCluster.OpenAsync([.. Enumerable.Repeat(observers, needsFailover ? 3 : 1)]);
            await UseStoreAsync(cluster.Stores[0], () => needsFailover ? cluster.TransferLeadershipAsync() : Task.CompletedTask);
        });

    [Long, Slow]
    [Fact]
    public async Task A_client_works_whichever_event_or_instrument_throws()
    {
        await using TestServer server = await TestServer.StartProcessAsync([]);
        await ThrowAtEachPointAsync(
            "RaftKv.Client",
            ["log Rests", "log WatchesGoOn", "publish raftkv.client.watches", "measure raftkv.client.watch.streams"],
            (observers, needsFailover) => RunClientAsync(server, observers, needsFailover));
    }

    private static Task Bounded(Task task) => task.WaitAsync(Until.WaitLimit, TimeProvider.System);

    // A failover takes most of a run's time, so it is left out for the points that are reached without one.
    private static async Task ThrowAtEachPointAsync(string namePrefix, string[] expectedPoints, Func<ThrowingObservers, bool, Task> script)
    {
        string[] allPoints = await RunAsync("nowhere", needsFailover: true);
        string[] plainPoints = await RunAsync("nowhere", needsFailover: false);
        Assert.Empty(expectedPoints.Except(allPoints));
        foreach (string point in allPoints.Union(plainPoints))
            await RunAsync(point, needsFailover: !plainPoints.Contains(point));

        async Task<string[]> RunAsync(string point, bool needsFailover)
        {
            using ThrowingObservers observers = new(namePrefix);
            observers.ThrowExactlyAt(point);
            Exception? failure = await Record.ExceptionAsync(() => Bounded(script(observers, needsFailover)));
            Assert.True(failure is null, $"With an observer that throws at '{point}': {failure}");
            TestContext.Current.TestOutputHelper?.WriteLine($"{point}: {observers.ThrownCount} thrown");
            return observers.ReachedPoints;
        }
    }

    private static async Task TransferWhileLoggersThrowAsync(int times)
    {
        using ThrowingObservers first = new();
        using ThrowingObservers second = new();
        using ThrowingObservers third = new();
        ThrowingObservers[] loggers = [first, second, third];
        await using ObservedCluster cluster = await ObservedCluster.OpenAsync(first, second, third);
        Array.ForEach(loggers, logger => logger.ThrowAt("log ", times));

        await cluster.TransferLeadershipAsync();

        foreach (KeyValueStore store in cluster.Stores)
            await UseStoreAsync(store, static () => Task.CompletedTask);
        Assert.All(loggers, static logger => Assert.NotEqual(0, logger.ThrownCount));
    }

    private static async Task RunClientAsync(TestServer server, ThrowingObservers observers, bool restartsServer)
    {
        await using RaftKvClient client = TestClient.Connect(server.Url, options => options.LoggerFactory = observers);
        await UseStoreAsync(client, async () =>
        {
            if (!restartsServer)
                return;
            await server.KillAsync();
            // Only the watch is active, so it is the one that finds the server gone.
            await Until.True(
                () => observers.ThrownCount > 0 || observers.ReachedPoints.Contains("log Rests"), "the client notices the outage");
            ValueTask<KeyValue?> readDuringOutage = client.GetAsync("key");
            await server.RestartAsync();
            Assert.NotNull(await readDuringOutage);
        });
    }

    private static async Task UseStoreAsync(IKeyValueStore store, Func<Task> failOver)
    {
        long before = (await store.PutAsync("key", "before")).Revision;
        await using IAsyncEnumerator<WatchBatch> oldWatch = Watch(before);
        await ExpectChangeAsync(oldWatch, before);
        await failOver();
        long after = (await store.PutAsync("key", "after")).Revision;
        await ExpectChangeAsync(oldWatch, after);
        await using IAsyncEnumerator<WatchBatch> newWatch = Watch(after);
        await ExpectChangeAsync(newWatch, after);
        Assert.Equal(after, (await store.GetAsync("key"))?.ModRevision);

        await using (LockHandle handle = await store.Locks.AcquireAsync("lock"))
            Assert.True(handle.FencingToken > after);
        await store.Leases.RevokeAsync((await store.Leases.GrantAsync(Homes.LeaseTime)).Id);
        await store.Queues.EnqueueAsync($"queue{after}", "item"u8.ToArray());
        await using QueueItem? item = await store.Queues.TakeAsync($"queue{after}");
        Assert.NotNull(item);
        await item.CompleteAsync();
        await store.CompactAsync(after);

        IAsyncEnumerator<WatchBatch> Watch(long revision) =>
            store.WatchAsync(KeyRange.Single("key"), new WatchOptions { FromRevision = revision }).GetAsyncEnumerator();
    }

    private static async Task ExpectChangeAsync(IAsyncEnumerator<WatchBatch> watch, long revision)
    {
        Assert.True(await watch.MoveNextAsync());
        Assert.Equal(revision, Assert.Single(watch.Current.Events).Revision);
    }

    private sealed class CountingJob(SemaphoreSlim runs) : IScheduledJob
    {
        public Task RunAsync(JobRun run, CancellationToken cancellationToken) => Task.FromResult(runs.Release());
    }
}

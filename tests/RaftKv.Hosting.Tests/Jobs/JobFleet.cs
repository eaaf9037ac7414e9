using System.Collections.Concurrent;
using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Hosting.Jobs;
using RaftKv.Testing;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests.Jobs;

/// <summary>Replicas of an application with the job <c>report</c>, each on a member of an in-memory cluster, on one fake clock.</summary>
internal sealed class JobFleet : IAsyncDisposable
{
    public const string StateKey = "raftkv/jobs/report/state";

    private readonly TemporaryFolder _folder = new();
    private readonly TestHost?[] _hosts;

    private JobFleet(MemoryCluster cluster, FakeTimeProvider clock)
    {
        (Cluster, Clock) = (cluster, clock);
        _hosts = new TestHost?[cluster.Members.Count];
        ClockErrors = new TimeSpan[_hosts.Length];
    }

    public MemoryCluster Cluster { get; }

    public FakeTimeProvider Clock { get; }

    /// <summary>How far each replica's wall clock is ahead.</summary>
    public TimeSpan[] ClockErrors { get; }

    /// <summary>Registers the job in replicas that start from now on.</summary>
    public Action<RaftKvBuilder> Register { get; set; } = static store => store.AddJob<Report>("report", "0 2 * * *", "UTC");

    /// <summary>What the job does besides recording its due time.</summary>
    public Func<JobRun, CancellationToken, Task> Work { get; set; } = static (_, _) => Task.CompletedTask;

    /// <summary>Wraps the store of replicas that start from now on.</summary>
    public Func<KeyValueStore, IKeyValueStore> Connect { get; set; } = static member => member;

    public ConcurrentQueue<JobRun> Attempts { get; } = new();

    public KeyValueStore Store => Cluster.Members[^1];

    public TestHost this[int replica] => _hosts[replica]!;

    public static DateTimeOffset Time(string text) => DateTimeOffset.Parse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal);

    public static async Task<JobFleet> CreateAsync(int members, string now = "2031-01-01 12:00")
    {
        FakeTimeProvider clock = new(Time(now));
        return new JobFleet(await MemoryCluster.StartAsync(members, clock, Until.WaitLimit), clock);
    }

    /// <summary>Starts the replicas in order, so the first one runs the job.</summary>
    public async Task StartAsync()
    {
        for (int replica = 0; replica < _hosts.Length; replica++)
            await StartAsync(replica);
        await UntilAsync(state => state.HasPeers == _hosts.Length >= 3, "the job knows its replicas");
    }

    public async Task StartAsync(int replica)
    {
        _hosts[replica] = TestHost.Build(_folder, [], builder =>
        {
            builder.Services.AddSingleton(this).AddSingleton(Connect(Cluster.Members[replica])).AddHealthChecks();
            builder.Services.AddSingleton<TimeProvider>(new WallClock(this, replica));
            Register(new RaftKvBuilder(builder.Services));
        });
        await this[replica].Host.StartAsync();
        await Until.True(async () => (await CheckAsync(replica)).Data.Count > 0 || this[replica].Log.Lines.Any(IsOfJob), "the replica has joined");

        static bool IsOfJob(string line) => line.StartsWith("The job report is waiting", StringComparison.Ordinal)
            || line.StartsWith("The job report cannot", StringComparison.Ordinal);
    }

    public async Task StopAsync()
    {
        for (int replica = 0; replica < _hosts.Length; replica++)
            await StopAsync(replica);
    }

    public async Task StopAsync(int replica)
    {
        if (Interlocked.Exchange(ref _hosts[replica], null) is { } host)
            await host.DisposeAsync();
    }

    /// <summary>Restarts the replicas one after the other.</summary>
    public async Task DeployAsync(bool withMembers = false)
    {
        for (int replica = 0; replica < _hosts.Length; replica++)
        {
            await StopAsync(replica);
            if (withMembers)
                await Cluster.RestartAsync(Cluster.Members[replica]);
            await StartAsync(replica);
        }
    }

    /// <summary>Advances the clock to a due time, and waits for its completion.</summary>
    public Task RunAtAsync(DateTimeOffset due)
    {
        Clock.SetUtcNow(due.ToUniversalTime());
        return UntilCompletedAsync(due);
    }

    public Task UntilCompletedAsync(DateTimeOffset due) => UntilAsync(state => state.LastRun?.DueTime == due, $"{due:O} is completed");

    public Task UntilAsync(Func<JobState, bool> condition, string what) =>
        Until.True(async () => await Store.GetAsync(StateKey) is { } stored && condition(JobState.Deserialize(stored)), what);

    public async Task<HealthReportEntry> CheckAsync(int replica) =>
        (await this[replica].Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["raftkv-job-report"];

    public Task<DateTimeOffset[]> ListCompletedAsync() => ListCompletedAsync(Store);

    /// <summary>The due times whose writes were committed, in the order of their commits. Fails if one was committed twice.</summary>
    public static async Task<DateTimeOffset[]> ListCompletedAsync(KeyValueStore store)
    {
        RangeResult found = await store.RangeAsync(KeyRange.Prefix("done/"), new() { SortBy = SortBy.CreateRevision }).ConfigureAwait(false);
        Assert.All(found.Items, static done => Assert.Equal(1, done.Version));
        return [.. found.Items.Select(static done => Time(done.KeyText["done/".Length..]))];
    }

    public async ValueTask DisposeAsync()
    {
        Cluster.Heal();
        await StopAsync();
        await Cluster.DisposeAsync();
        _folder.Dispose();
    }

    internal sealed class Report(JobFleet fleet) : IScheduledJob
    {
        public Task RunAsync(JobRun run, CancellationToken cancellationToken)
        {
            run.CommitOnCompletion(Transaction.Always(Operation.Put($"done/{run.DueTime.ToUniversalTime():O}", $"{run.FencingToken}")));
            Func<JobRun, CancellationToken, Task> work = fleet.Work;
            fleet.Attempts.Enqueue(run);
            return work(run, cancellationToken);
        }
    }

    private sealed class WallClock(JobFleet fleet, int replica) : TimeProvider
    {
        public override long TimestampFrequency => fleet.Clock.TimestampFrequency;

        public override long GetTimestamp() => fleet.Clock.GetTimestamp();

        public override DateTimeOffset GetUtcNow() => fleet.Clock.GetUtcNow() + fleet.ClockErrors[replica];

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            fleet.Clock.CreateTimer(callback, state, dueTime, period);
    }
}

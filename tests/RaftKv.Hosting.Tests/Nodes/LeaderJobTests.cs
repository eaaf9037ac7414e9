using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Hosting.Tests.Nodes;

/// <summary>Source: docs/using/hosting-a-state-machine.md, "Run a job on the leader".</summary>
public sealed class LeaderJobTests : IDisposable
{
    // Three seconds, less the resolution of a timer.
    private static readonly TimeSpan HandoverDelay = TimeSpan.FromSeconds(2.9);

    private readonly LineLogger _log = new();

    public void Dispose() => _log.Dispose();

    [Fact]
    public async Task A_failure_is_retried_after_a_delay_that_grows_to_a_minute_and_resets_after_a_long_run()
    {
        int[] delays = [1, 2, 4, 8, 16, 32, 60, 60, 1];
        FakeTimeProvider time = new();
        ConcurrentQueue<DateTimeOffset> starts = [];
        using TemporaryFolder folder = new();
        await using TestHost host = TestHost.Build(folder, TallyHosts.Settings(("InMemory", "true")), builder => builder
            .AddRaftNode(static (_, _) => new Tally(), options => options.TimeProvider = time).AddLeaderJob((_, _, _) =>
            {
                starts.Enqueue(time.GetUtcNow());
                if (starts.Count == delays.Length)
                    time.Advance(TimeSpan.FromMinutes(11));
                return starts.Count > delays.Length ? Task.CompletedTask : throw new HttpRequestException("The service is down.");
            }));
        await host.Host.StartAsync();
        await host.Host.GetTally().GetNodeAsync();

        await Until.True(
            () =>
            {
                if (ListFailures().Length == starts.Count)
                    time.Advance(TimeSpan.FromSeconds(2));
                return starts.Count > delays.Length || host.Log.Lines.Contains("BackgroundService failed");
            },
            "the job has succeeded");

        Assert.Equal(delays.Select(static delay => $"{delay} s"), ListFailures().Select(static line => line.Split("again in ")[1]));
        Assert.All(starts.Zip(starts.Skip(1), delays), static run => Assert.True((run.Second - run.First).TotalSeconds >= run.Third));

        string[] ListFailures() => [.. host.Log.Warnings.Where(static line => line.EventId == 424).Select(static line => line.Text)];
    }

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_stopping_leader_drains_at_once_but_leads_until_its_last_job_has_ended(bool usesHttpPort)
    {
        ConcurrentQueue<Term> terms = [];
        TaskCompletionSource mayEnd = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using TallyCluster cluster = await StartAsync(usesHttpPort, node => node
            .AddLeaderJob(static (_, _, token) => Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, token))
            .AddLeaderJob((_, term, _) =>
            {
                terms.Enqueue(term);
                return mayEnd.Task;
            })
            .Services.Configure<HostedNodeOptions>(static options => options.TimeProvider = new ClockWithoutHandoverTimer()));
        (int index, RaftNode leader, Term term) = await FindLeaderAsync(cluster, terms.Contains);
        using HttpClient http = new();
        Uri url = new(cluster[index].Urls.First());

        Task stop = cluster.StopAsync(index);
        await Until.True(() => !leader.Status.IsReady, "the leader drains");
        await Until.True(async () => await Record.ExceptionAsync(() => http.GetAsync(url)) is HttpRequestException, "the web server drains");
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(100), TimeProvider.System);
        for (int count = 0; count < 5 && await pace.WaitForNextTickAsync(); count++)
            await leader.ProposeAsync(Tally.Add(1, term));
        Term newestTerm = terms.Last();
        mayEnd.SetResult();
        await stop;

        await Until.True(() => terms.Last() > term, "the job has moved");
        Assert.Equal((term, 5), (newestTerm, await cluster.Replicas.First().ReadTotalAsync()));
    }

    [Long, Slow]
    [Fact]
    public async Task Jobs_that_block_in_their_cancellation_delay_the_transfer_by_three_seconds_and_do_not_delay_each_other()
    {
        ConcurrentQueue<Term> terms = [];
        int cancellations = 0;
        TaskCompletionSource mayEnd = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using TallyCluster cluster = await StartAsync(usesHttpPort: false, node => node.AddLeaderJob(BlockAsync).AddLeaderJob(BlockAsync));
        (int index, _, Term term) = await FindLeaderAsync(cluster, term => terms.Count(term.Equals) == 2);

        Stopwatch elapsed = Stopwatch.StartNew();
        Task stop = cluster.StopAsync(index);
        try
        {
            await Until.True(() => terms.Last() > term, "the jobs run on another member");
            Assert.InRange(elapsed.Elapsed, HandoverDelay, TimeSpan.MaxValue);
            await Until.True(() => Volatile.Read(ref cancellations) >= 2, "both jobs are canceled");
            await Until.True(() => _log.Warnings.Any(static line => line.EventId == 426), "the overlap is logged");
        }
        finally
        {
            mayEnd.SetResult();
            await stop;
        }

        Task BlockAsync(IServiceProvider services, Term term, CancellationToken token)
        {
            token.Register(() =>
            {
                Interlocked.Increment(ref cancellations);
                mayEnd.Task.Wait(CancellationToken.None);
            });
            terms.Enqueue(term);
            return mayEnd.Task;
        }
    }

    [Long]
    [Fact]
    public async Task A_suspended_leader_warns_once_in_each_term_however_many_jobs_it_has()
    {
        int runs = 0;
        IConfiguration suspension = new ConfigurationBuilder().AddCommandLine(["--RaftKv:SuspendBackgroundWork=true"]).Build();
        await using TallyCluster cluster = await StartAsync(usesHttpPort: false, node => node.AddLeaderJob(Count).AddLeaderJob(Count), suspension);

        // With four terms, one member leads twice.
        Term last = default;
        for (int count = 0; count < 4; count++)
        {
            (_, RaftNode leader, last) = await FindLeaderAsync(
                cluster, term => term > last && ListWarnings().Any(line => line.Contains($"term {term},", StringComparison.Ordinal)));
            await leader.TransferLeadershipAsync();
        }

        Assert.Distinct(ListWarnings());
        Assert.Equal(0, runs);

        Task Count(IServiceProvider services, Term term, CancellationToken token) => Task.FromResult(Interlocked.Increment(ref runs));

        IEnumerable<string> ListWarnings() => _log.Warnings.Where(static line => line.EventId == 425).Select(static line => line.Text);
    }

    private static async Task<(int Index, RaftNode Node, Term Term)> FindLeaderAsync(TallyCluster cluster, Func<Term, bool> isExpected)
    {
        RaftNode[] nodes = await Task.WhenAll(Enumerable.Range(0, 3).Select(index => cluster[index].GetTally().GetNodeAsync().AsTask()));
        int index = -1;
        await Until.True(
            () => (index = Array.FindIndex(nodes, node => node.Status.Raft is { Role: Role.Leader } status && isExpected(status.Term))) >= 0,
            "the leader has begun its term");
        return (index, nodes[index], nodes[index].Status.Raft.Term);
    }

    private async Task<TallyCluster> StartAsync(bool usesHttpPort, Action<RaftNodeBuilder> addJobs, IConfiguration? settings = null)
    {
        // The long election timeout keeps a busy machine from moving the leadership.
        TallyCluster cluster = new(usesHttpPort)
        {
            Settings = settings,
            AddFeatures = addJobs + (node => node.Services.AddSingleton<ILoggerFactory>(_log)
                .Configure<HostedNodeOptions>(static options => options.ElectionTicks = 60)),
        };
        await cluster.StartAllAsync();
        return cluster;
    }

    // Makes a stopping leader wait for its jobs however slow the machine is.
    private sealed class ClockWithoutHandoverTimer : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, dueTime == TimeSpan.FromSeconds(3) ? Until.WaitLimit : dueTime, period);
    }
}

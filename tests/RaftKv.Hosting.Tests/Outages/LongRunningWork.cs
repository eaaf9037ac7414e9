using System.Collections.Concurrent;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Client;
using RaftKv.Coordination;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Hosting.Tests.Outages;

/// <summary>An application with everything that runs for long. A test begins numbered rounds, and each kind of work reacts to them.</summary>
internal sealed class LongRunningWork : IAsyncDisposable
{
    private static readonly JsonTypeInfo<int> Number = ViewTests.ViewJson.Default.Int32;
    private static readonly KeyRange RoundKey = KeyRange.Single("settings/round");
    private static readonly LockOptions Brief = new() { TimeToLive = TimeSpan.FromSeconds(2), WaitTimeout = Timeout.InfiniteTimeSpan };

    private readonly TemporaryFolder _folder = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentDictionary<(string Work, string? Round), bool> _seen = new();
    private readonly TestHost _host;
    private readonly LineLogger _storeLog;
    private Row[] _rows = [];
    private volatile int _round;

    public LongRunningWork(IKeyValueStore store, LineLogger storeLog)
    {
        (Store, _storeLog) = (new ObservedStore(store), storeLog);
        _host = TestHost.Build(_folder, [], builder =>
        {
            builder.Services.AddSingleton<IKeyValueStore>(Store).AddSingleton(this).AddHostedService<Leader>()
                .Configure<HostOptions>(static host => host.BackgroundServiceExceptionBehavior = BackgroundServiceExceptionBehavior.Ignore);
            new RaftKvBuilder(builder.Services).AddView("settings/", Number).AddLiveConfiguration(builder.Configuration)
                .AddServiceRegistration("registered/hosted", static _ => "address", Brief)
                .AddQueueHandler<int, Worker>("rounds", Number).AddJob<Worker>("tick", TimeSpan.FromSeconds(1));
        });
    }

    public ObservedStore Store { get; }

    /// <summary>Retries a single call through the errors that the manual lists for an unavailable cluster or a stopped server.</summary>
    public static async Task<T> RetryAsync<T>(Func<ValueTask<T>> call)
    {
        for (int attempt = 0; ; attempt++)
        {
            try
            {
                return await call();
            }
            catch (RaftKvException failure) when (attempt < 200
                && failure is { Error: RaftKvError.NoLeader or RaftKvError.Timeout or RaftKvError.Busy }
                or { Error: RaftKvError.Stopped or RaftKvError.Unspecified, InnerException: Grpc.Core.RpcException })
            {
                continue;
            }
        }
    }

    public async Task StartAsync()
    {
        await _host.Host.StartAsync();
        IServiceProvider services = _host.Services;
        CancellationToken stop = _stop.Token;
        _rows =
        [
            Awaited("leader service", services.GetServices<IHostedService>().OfType<Leader>().Single().ExecuteTask!),
            Awaited("election", CampaignAsync()),
            Awaited("lock waiter", WaitForLocksAsync()),
            Followed("leader observer", () => new(Store.Elections.ObserveAsync("observed", stop).Select(leader => leader.ValueText))),
            Followed("service observer", () => new(Store.Services.ObserveAsync("observed", stop).SelectMany(all => all, (_, one) => one.ValueText))),
            Followed("hosted view", () => new(RoundsOf(services.GetRequiredService<PrefixView<int>>()))),
            Followed("opened view", async () => RoundsOf(await Store.OpenViewAsync("settings/", Number, stop))),
            Followed("mirror", async () =>
                (await Mirror.OpenAsync(Store, RoundKey, stop)).FollowAsync(stop).SelectMany(view => view.Items.Values, (_, pair) => pair.ValueText)),
            Registered("registered/hosted"),
            Registered("registered/called"),
            new("live settings", () => new(services.GetRequiredService<IConfiguration>()["round"] == $"{_round}"), () => Logged(357)),
            new("handler", () => HasSeen("handler"), () => Logged(333)),
            new("job", () => HasSeen("job"), () => Logged(314)),
        ];
        _ = RetryAsync(() => Store.Services.RegisterAsync("registered/called", "address"u8.ToArray(), Brief, stop));

        IAsyncEnumerable<string> RoundsOf(PrefixView<int> view) => view.FollowAsync(stop).SelectMany(all => all.Items.Values, (_, one) => $"{one}");
    }

    /// <summary>Changes something for each kind of work, and waits until all have reacted.</summary>
    public async Task RequireProgressAsync(int round)
    {
        IKeyValueStore store = Store.InnerStore;
        PutOptions leased = new() { Lease = (await RetryAsync(() => store.Leases.GrantAsync(TimeSpan.FromHours(1)))).Id };
        // The previous round's lease holds the lock that the waiter wants, and the observed leadership.
        foreach (KeyValue previous in (await RetryAsync(() => store.RangeAsync(KeyRange.Prefix("observed/")))).Items)
            await RetryAsync(() => RevokeAsync(previous.Lease));
        await RetryAsync(async () => await store.TransactAsync(Transaction.Always(
            Operation.Put("settings/round", $"{round}"), Operation.Put($"observed/{leased.Lease:x}", $"{round}", leased),
            Operation.Put($"locks/{round + 1}/{leased.Lease:x}", "", leased), Operation.Delete(KeyRange.Prefix("registered/")),
            await store.Queues.PrepareEnqueueAsync("rounds", round, Number))));
        _round = round;
        foreach (Row row in _rows)
        {
            await Until.True(
                async () =>
                {
                    Assert.All(_rows, other => Assert.False(other.Task is { IsCompleted: true }, $"{other.Name}: {other.Task?.Exception}"));
                    return await row.HasReacted();
                },
                $"'{row.Name}' has reacted to round {round}");
        }

        async ValueTask<bool> RevokeAsync(long lease)
        {
            if (await store.Leases.GetAsync(lease) is not null)
                await store.Leases.RevokeAsync(lease);
            return true;
        }
    }

    /// <summary>Waits until each kind of work has thrown or logged that its store is closed.</summary>
    public async Task RequireClosedAsync()
    {
        foreach (Row row in _rows)
        {
            await Until.True(row.HasReportedClose, $"'{row.Name}' has reported the closed store");
            Assert.True(
                row.Task is null || row.Task.Exception?.InnerException is ObjectDisposedException or RaftKvException { Error: RaftKvError.Stopped },
                $"{row.Name}: {row.Task?.Exception}");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _host.DisposeAsync();
        _stop.Dispose();
        _folder.Dispose();
    }

    private Row Awaited(string name, Task task) => new(name, () => HasSeen(name), () => task.IsCompleted, task);

    private Row Followed(string name, Func<ValueTask<IAsyncEnumerable<string>>> open) => Awaited(name, Task.Run(async () =>
    {
        await foreach (string round in await RetryAsync(open))
            _seen[(name, round)] = true;
    }));

    private Row Registered(string name) => new(
        name, async () => await RetryAsync(() => Store.InnerStore.CountAsync(KeyRange.Prefix(name))) > 0,
        () => _storeLog.Warnings.Any(line => line.EventId == 355 && line.Text.Contains(name, StringComparison.Ordinal)));

    private ValueTask<bool> HasSeen(string name) => new(_seen.ContainsKey((name, $"{_round}")));

    private bool Logged(int eventId) => _host.Log.Warnings.Any(line => line.EventId == eventId);

    private async Task WaitForLocksAsync()
    {
        await Until.True(() => _round > 0, "a round has begun");
        for (int round = _round; ; round++)
        {
            await (await RetryAsync(() => Store.Locks.AcquireAsync($"locks/{round}", Brief, _stop.Token))).DisposeAsync();
            await Until.True(() => _round == round, "the next lock is taken");
            _seen[("lock waiter", $"{round}")] = true;
        }
    }

    private async Task CampaignAsync()
    {
        await foreach (Leadership leadership in Store.Elections.LeadAsync("election", default, Brief, _stop.Token))
            await FollowRoundsAsync("election", leadership.Lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task FollowRoundsAsync(string name, CancellationToken lost)
    {
        IKeyValueStore store = Store;
        RangeResult current = await store.RangeAsync(RoundKey, cancellationToken: lost);
        _seen[(name, current.Items.SingleOrDefault()?.ValueText)] = true;
        await foreach (WatchBatch batch in store.WatchAsync(RoundKey, new WatchOptions { FromRevision = current.Revision + 1 }, lost))
            _seen[(name, batch.Events[^1].Current!.ValueText)] = true;
    }

    private sealed record Row(string Name, Func<ValueTask<bool>> HasReacted, Func<bool> HasReportedClose, Task? Task = null);

    private sealed class Leader(LongRunningWork work) : LeaderBackgroundService(work.Store)
    {
        protected override TimeSpan TimeToLive => Brief.TimeToLive;

        protected override Task LeadAsync(Leadership leadership, CancellationToken stoppingToken) =>
            work.FollowRoundsAsync("leader service", stoppingToken);
    }

    private sealed class Worker(LongRunningWork work) : IQueueHandler<int>, IScheduledJob
    {
        public Task HandleAsync(QueueDelivery<int> delivery, CancellationToken cancellationToken) =>
            Task.FromResult(work._seen[("handler", $"{delivery.Value}")] = true);

        public Task RunAsync(JobRun run, CancellationToken cancellationToken) => Task.FromResult(work._seen[("job", $"{work._round}")] = true);
    }
}

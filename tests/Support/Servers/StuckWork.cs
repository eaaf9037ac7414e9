using System.Collections.Concurrent;
using System.Text;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting;

namespace RaftKv.Tests.Support;

/// <summary>An application with one case of each kind of stuck work, except pauses. The work begins hours ago, and then the clock jumps.</summary>
internal sealed partial class StuckWork : IScheduledJob, IQueueHandler<string>, IAsyncDisposable
{
    public const int DeadLetters = 22;

    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly ShiftedClock _clock = new();
    private readonly ShiftedClock _wrongClock = new();
    private readonly List<IHost> _clients = [];
    private volatile bool _isRepaired;
    private int _hung;

    /// <summary>The message of every exception, and the end of the first dead letter's value.</summary>
    public required string Text { get; init; }

    public ConcurrentQueue<string> Handled { get; } = new();

    public void AddTo(RaftKvBuilder builder) => builder
        .AddJob<StuckWork>("invoices", Hour).AddJob<FailingJob>("exchange-rates", Hour).AddJob<EmptyJob>("reminders", Hour)
        .AddQueueHandler<string, StuckWork>("mails", TextJson.Default.String, new QueueHandlerOptions { AttemptsMax = 2, RetryDelay = TimeSpan.Zero })
        .AddQueueHandler<string, StuckWork>("payments", TextJson.Default.String).AddQueueMetrics("exports")
        .Services.AddSingleton(this).AddSingleton<TimeProvider>(_clock).Configure<RaftKvOptions>(
            options => (options.TimeProvider, options.LeaseTimeProvider) = (TimeProvider.System, new FrozenLeases(_clock)));

    public async Task BreakAsync(KeyValueStore store)
    {
        await StartClientAsync(store, _wrongClock, static client => client.AddJob<EmptyJob>("cleanup", Hour));
        IHost retired = await StartClientAsync(store, _clock, static client => client.AddJob<EmptyJob>("old-report", Hour));
        foreach (string job in (string[])["invoices", "exchange-rates", "reminders", "cleanup", "old-report"])
            await Until.True(async () => await store.GetAsync($"raftkv/jobs/{job}/state") is not null, $"the job {job} is stored");
        await retired.StopAsync();
        _clock.HoursBehind = 3;

        // The serializer would escape the text. This keeps all characters that JSON allows.
        await store.Queues.EnqueueAsync("mails", Encoding.UTF8.GetBytes($"\"receipt {string.Concat(Text.Where(static c => c >= ' '))}\""));
        foreach (string mail in Enumerable.Range(2, DeadLetters - 1).Select(static number => $"receipt {number}").Append("newsletter"))
            await store.Queues.EnqueueAsync("mails", mail, TextJson.Default.String);
        await store.Queues.EnqueueAsync("mails", "\"reminder\""u8.ToArray(), TimeSpan.FromDays(1));
        await store.Queues.EnqueueAsync("exports", "ledger", TextJson.Default.String);
        await FailRepeatedlyAsync(store);
        await Until.True(
            async () => Volatile.Read(ref _hung) == 2 && (await store.Queues.GetStatusAsync("mails")).DeadLetters == DeadLetters, "work is stuck");

        // Each job notices the new time on its own timer. Until then, this one is only overdue.
        await Until.True(
            async () => (await store.GetAsync("raftkv/jobs/exchange-rates/state"))!.ValueText.Contains("lastFailure", StringComparison.Ordinal),
            "the job has failed");
        _clock.HoursBehind = 0;
    }

    /// <summary>Lets later attempts succeed. Those that hang stay hung.</summary>
    public void RepairCode() => _isRepaired = true;

    public void CorrectClock() => _wrongClock.HoursBehind = 0;

    public Task StartMissingConsumerAsync(KeyValueStore store) =>
        StartClientAsync(store, _clock, static client => client.AddQueueHandler<string, StuckWork>("exports", TextJson.Default.String));

    public Task RunAsync(JobRun run, CancellationToken cancellationToken) => _isRepaired ? Task.CompletedTask : HangAsync(cancellationToken);

    public Task HandleAsync(QueueDelivery<string> delivery, CancellationToken cancellationToken)
    {
        if (!_isRepaired)
            return delivery.Value == "newsletter" ? HangAsync(cancellationToken) : throw new IOException(Text);
        Handled.Enqueue(delivery.Value);
        return Task.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IHost client in _clients)
        {
            await client.StopAsync();
            client.Dispose();
        }
    }

    // Retry delays never end while the leases are frozen.
    private static async Task FailRepeatedlyAsync(KeyValueStore store)
    {
        await store.Queues.EnqueueAsync("payments", "refund", TextJson.Default.String);
        await Until.True(
            async () => (await store.Queues.ListItemsAsync("payments", QueueItemState.Delayed)).Items is [var item]
                && (item.Attempts >= 5 || !await store.Queues.RetryNowAsync("payments", item.Id)),
            "the refund has failed five times");
    }

    private Task HangAsync(CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _hung);
        return new TaskCompletionSource().Task.WaitAsync(cancellationToken);
    }

    private async Task<IHost> StartClientAsync(IKeyValueStore store, TimeProvider clock, Action<RaftKvBuilder> add)
    {
        HostApplicationBuilder builder = new(new HostApplicationBuilderSettings { DisableDefaults = true });
        add(new RaftKvBuilder(builder.Services.AddSingleton(store).AddSingleton(clock).AddSingleton(this)));
        _clients.Add(builder.Build());
        await _clients[^1].StartAsync();
        return _clients[^1];
    }

    internal sealed class FailingJob(StuckWork work) : IScheduledJob
    {
        public Task RunAsync(JobRun run, CancellationToken cancellationToken) =>
            work._isRepaired ? Task.CompletedTask : throw new IOException(work.Text);
    }

    internal sealed class EmptyJob : IScheduledJob
    {
        public Task RunAsync(JobRun run, CancellationToken cancellationToken) => Task.CompletedTask;
    }

    [JsonSerializable(typeof(string))]
    internal sealed partial class TextJson : JsonSerializerContext;

    private sealed class ShiftedClock : TimeProvider
    {
        public int HoursBehind { get; set; } = 4;

        public override DateTimeOffset GetUtcNow() => System.GetUtcNow().AddHours(-HoursBehind);
    }

    // Otherwise a stall of the machine could expire a lease, and so end a hung attempt.
    private sealed class FrozenLeases(TimeProvider clock) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => clock.GetUtcNow();

        public override long GetTimestamp() => 1;
    }
}

using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Coordination;
using RaftKv.Node.Tests.Support;
using RaftKv.Testing;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests.Queues;

/// <summary>Typed handlers in an application, whose store outlives it.</summary>
public sealed partial class QueueHandlerTests : IAsyncLifetime
{
    // A claim that expired during a stall of the machine would cost its item an attempt.
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly TemporaryFolder _folder = new();
    private readonly FakeTimeProvider _clock = new();
    private MemoryCluster _cluster = null!;

    internal delegate Task Work(QueueDelivery<Mail> delivery, CancellationToken cancellationToken);

    private KeyValueStore Store => _cluster.Members[0];

    public async ValueTask InitializeAsync() => _cluster = await MemoryCluster.StartAsync(members: 1, leaseTime: null, Until.Patience);

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        _folder.Dispose();
    }

    [Fact]
    public async Task A_handler_retries_commits_its_writes_once_and_leaves_bad_items_as_dead_letters()
    {
        await Store.Queues.EnqueueAsync("mails", "{"u8.ToArray());
        await EnqueueAsync("bad", "unmet", "flaky");
        await using TestHost host = await StartAsync(new() { AttemptsMax = 3, RetryDelay = TimeSpan.Zero, TimeToLive = Hour }, (mail, _) =>
        {
            Compare[] conditions = mail.Value.To == "unmet" ? [Compare.Version("missing").Greater(0)] : [];
            mail.CommitOnCompletion(
                Transaction.When(conditions).Then(Operation.Put($"sent/{mail.Value.To}/{mail.Attempt}", $"{mail.PreviousReason}")));
            return mail is { Value.To: "bad" } or { Value.To: "flaky", Attempt: 1 } ? throw new IOException("No route.") : Task.CompletedTask;
        });

        await Until.True(async () => (await Store.Queues.GetStatusAsync("mails")).Depth == 0, "the queue is drained");

        KeyValue sent = Assert.Single((await Store.RangeAsync(KeyRange.Prefix("sent/"))).Items);
        Assert.Equal(("sent/flaky/2", "IOException: No route."), (sent.KeyText, sent.ValueText));
        List<DeadLetter> dead = await Store.Queues.ListDeadLettersAsync("mails").ToListAsync();
        Assert.Equal(
            ["IOException", "InvalidOperationException", "JsonException"],
            dead.Select(one => one.Reason!.Split(':')[0]).Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task A_shutdown_finishes_the_items_in_flight_and_takes_no_new_items()
    {
        await EnqueueAsync("a", "b", "c", "d");
        ConcurrentQueue<string> started = new();
        TaskCompletionSource finish = new();
        await using TestHost host = await StartAsync(new() { ConcurrencyMax = 2, TimeToLive = Hour }, (mail, cancel) =>
        {
            started.Enqueue(mail.Value.To);
            return finish.Task.WaitAsync(cancel);
        });
        await Until.True(() => started.Count == 2, "two items are in work");

        // The host stops its services one by one, so the test stops this one to know that the shutdown has reached it.
        Task stopped = host.Services.GetServices<Microsoft.Extensions.Hosting.IHostedService>().OfType<Hosting.Queues.QueueService>().Single()
            .StopAsync(CancellationToken.None);
        Assert.False(stopped.IsCompleted);
        finish.SetResult();
        await stopped;

        Assert.Equal(["a", "b"], started.Order());
        QueueStatus status = await Store.Queues.GetStatusAsync("mails");
        Assert.Equal((2, 2), (status.Depth, status.Ready));
    }

    [Fact]
    public async Task After_the_shutdown_timeout_the_handler_is_canceled_and_its_item_is_ready_at_once()
    {
        await EnqueueAsync("a");
        TaskCompletionSource started = new();
        await using TestHost host = await StartAsync(new() { TimeToLive = Hour }, (_, cancel) =>
        {
            started.SetResult();
            return Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancel);
        });
        await started.Task;

        using CancellationTokenSource timeout = new();
        Task stopped = host.Host.StopAsync(timeout.Token);
        await timeout.CancelAsync();
        await stopped;

        await using QueueItem? again = await Store.Queues.TakeAsync("mails");
        Assert.Equal(2, again!.Attempt);
    }

    [Fact]
    public async Task The_metrics_report_the_depth_the_oldest_age_and_the_dead_letters()
    {
        ConcurrentDictionary<string, double> seen = new();
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, _) => listener.EnableMeasurementEvents(instrument);
        listener.SetMeasurementEventCallback<double>((instrument, value, tags, _) =>
        {
            if (tags.ToArray().Contains(new("raftkv.queue", "measured")))
                seen[instrument.Name["raftkv.queue.".Length..]] = value;
        });
        listener.Start();
        await using TestHost host = await StartAsync(static store => store.AddQueueMetrics("measured").AddQueueMetrics("measured"));
        foreach (int hours in (int[])[0, 0, 1])
            await Store.Queues.EnqueueAsync("measured", "item"u8.ToArray(), TimeSpan.FromHours(hours));
        await (await Store.Queues.TakeAsync("measured", new TakeOptions { AttemptsMax = 1, TimeToLive = Hour }))!.AbandonAsync();

        await Until.True(
            () =>
            {
                _clock.Advance(TimeSpan.FromSeconds(5));
                listener.RecordObservableInstruments();
                return seen.GetValueOrDefault("dead_letters") == 1 && seen.GetValueOrDefault("oldest.age") > 0;
            },
            "the dead letter is reported");

        listener.RecordObservableInstruments();
        Assert.Equal((2, 1), (seen["depth"], seen["ready"]));
    }

    [Fact]
    public void The_backoff_doubles_up_to_its_limit() => Assert.Equal(
        [1, 2, 4, 256, 300, 300],
        ((int[])[1, 2, 3, 9, 10, int.MaxValue]).Select(attempt => new QueueHandlerOptions().DelayAfter(attempt).TotalSeconds));

    [Fact]
    public void An_invalid_option_or_a_second_handler_is_refused_at_registration()
    {
        RaftKvBuilder store = new RaftKvBuilder(new ServiceCollection()).AddQueueHandler<Mail, Handler>("mails", MailJson.Default.Mail);
        (string Word, QueueHandlerOptions? Options)[] cases =
        [
            ("ConcurrencyMax is 0", new() { ConcurrencyMax = 0 }), ("AttemptsMax is 0", new() { AttemptsMax = 0 }),
            ("RetryDelay is", new() { RetryDelay = TimeSpan.MinValue }), ("RetryDelayMax is", new() { RetryDelay = TimeSpan.FromHours(1) }),
            ("TimeToLive is", new() { TimeToLive = TimeSpan.Zero }), ("already has a handler", null),
        ];

        Assert.All(cases, one => Assert.Contains(
            one.Word,
            Assert.Throws<ArgumentException>(() => store.AddQueueHandler<Mail, Handler>("mails", MailJson.Default.Mail, one.Options)).Message,
            StringComparison.Ordinal));
    }

    private async Task EnqueueAsync(params string[] recipients)
    {
        foreach (string to in recipients)
            await Store.Queues.EnqueueAsync("mails", new Mail(to), MailJson.Default.Mail);
    }

    private Task<TestHost> StartAsync(QueueHandlerOptions options, Work work) =>
        StartAsync(store => store.AddQueueHandler<Mail, Handler>("mails", MailJson.Default.Mail, options).Services.AddSingleton(work));

    private async Task<TestHost> StartAsync(Action<RaftKvBuilder> add)
    {
        TestHost host = TestHost.Build(
            _folder, [], builder => add(new RaftKvBuilder(builder.Services.AddSingleton<IKeyValueStore>(Store).AddSingleton<TimeProvider>(_clock))));
        await host.Host.StartAsync(TestContext.Current.CancellationToken);
        return host;
    }

    internal sealed record Mail(string To);

    internal sealed class Handler(Work work) : IQueueHandler<Mail>
    {
        public Task HandleAsync(QueueDelivery<Mail> delivery, CancellationToken cancellationToken) => work(delivery, cancellationToken);
    }

    [JsonSerializable(typeof(Mail))]
    private sealed partial class MailJson : JsonSerializerContext;
}

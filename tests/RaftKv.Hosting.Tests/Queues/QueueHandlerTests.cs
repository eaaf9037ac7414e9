using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Coordination;
using RaftKv.Hosting.Queues;
using RaftKv.Testing;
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

    public async ValueTask InitializeAsync() => _cluster = await MemoryCluster.StartAsync(members: 1, leaseTime: null, Until.WaitLimit);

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

        // The host has not stopped the service yet, as when its web server waits for an open stream.
        host.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
        Task stopped = host.Services.GetServices<IHostedService>().OfType<QueueService>().Single().ExecuteTask!;
        Assert.False(stopped.IsCompleted);
        finish.SetResult();
        await Until.True(() => stopped.IsCompleted || started.Count > 2, "the worker has stopped");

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
        Assert.Equal(1, again!.Attempt);
    }

    [Theory]
    [InlineData("throws")]
    [InlineData("returns")]
    [InlineData("follows the host")]
    public async Task Rollouts_that_interrupt_an_item_cost_it_no_attempt(string ending)
    {
        await EnqueueAsync("a");
        await (await Store.Queues.TakeAsync("mails"))!.AbandonAsync(reason: "No route.");
        for (int rollout = 0; rollout < 3; rollout++)
        {
            TaskCompletionSource<(int, string?)> started = new();
            using CancellationTokenSource hostStopping = new();
            await using TestHost host = await StartAsync(new() { AttemptsMax = 2, TimeToLive = Hour }, async (mail, cancel) =>
            {
                started.SetResult((mail.Attempt, mail.PreviousReason));
                await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, ending == "follows the host" ? hostStopping.Token : cancel)
                    .ConfigureAwait(ending == "returns" ? ConfigureAwaitOptions.SuppressThrowing : ConfigureAwaitOptions.None);
            });
            Assert.Equal((2, "No route."), await started.Task);

            using CancellationTokenSource timeout = new();
            Task stopped = host.Host.StopAsync(timeout.Token);
            await (ending == "follows the host" ? hostStopping : timeout).CancelAsync();
            await stopped;

            QueueStatus status = await Store.Queues.GetStatusAsync("mails");
            Assert.Equal((1, 0), (status.Ready, status.DeadLetters));
        }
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
        Assert.Equal((seen["oldest.age"], 0), (seen["waiting.age"], seen["blocked_groups"]));
    }

    [Theory]
    [InlineData("throws")]
    [InlineData("returns")]
    [InlineData("hangs", Traits = ["Category", "Long"])]
    public async Task A_handler_that_times_out_fails_and_frees_its_slot(string whenCanceled)
    {
        await EnqueueAsync("a", "b");
        await using TestHost host = await StartAsync(
            new() { ConcurrencyMax = 1, AttemptsMax = 1, Timeout = TimeSpan.FromMinutes(1), TimeToLive = Hour },
            async (_, cancel) => await new TaskCompletionSource().Task.WaitAsync(whenCanceled == "hangs" ? CancellationToken.None : cancel)
                .ConfigureAwait(whenCanceled == "returns" ? ConfigureAwaitOptions.SuppressThrowing : ConfigureAwaitOptions.None));

        await UntilDegradedAsync(host, "has dead letters (2)");

        Assert.All(
            await Store.Queues.ListDeadLettersAsync("mails").ToListAsync(),
            static letter => Assert.Equal("TimeoutException: The handler did not finish within its Timeout of 00:01:00.", letter.Reason));
    }

    [Fact]
    public async Task A_hung_handler_without_a_timeout_degrades_the_health_check()
    {
        string id = await Store.Queues.ScheduleAsync("mails", new Mail("a"), MailJson.Default.Mail);
        TaskCompletionSource finish = new();
        await using TestHost host = await StartAsync(new() { TimeToLive = Hour }, (_, _) => finish.Task);

        await UntilDegradedAsync(host, $"Item {id} has run for");

        QueueItemInfo running = Assert.Single((await Store.Queues.ListItemsAsync("mails", QueueItemState.Running)).Items);
        Assert.Equal($"{Environment.MachineName}/{Environment.ProcessId}", running.Replica);
        finish.SetResult();
    }

    [Fact]
    public async Task A_trace_continues_from_every_kind_of_enqueue_into_each_attempt()
    {
        using ActivityListener listener = new()
        {
            ShouldListenTo = static source => source.Name == "RaftKv.Node",
            Sample = static (ref span) =>
                span.Name.EndsWith(" traced", StringComparison.Ordinal) ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
        };
        ActivitySource.AddActivityListener(listener);
        ConcurrentQueue<(string Id, Activity Span)> attempts = new();
        await using TestHost host = await StartAsync(store => store
            .AddQueueHandler<Mail, Handler>("traced", MailJson.Default.Mail, new() { RetryDelay = TimeSpan.Zero, TimeToLive = Hour })
            .Services.AddSingleton<Work>((mail, _) =>
            {
                attempts.Enqueue((mail.Id, Activity.Current!));
                return mail.Attempt == 1 ? throw new IOException() : Task.CompletedTask;
            }));
        using Activity request = new Activity("request").Start();
        byte[] value = "{}"u8.ToArray();

        await Store.Queues.EnqueueAsync("traced", value);
        await Store.TransactAsync(Transaction.Always(await Store.Queues.PrepareEnqueueAsync("traced", value)));
        await Store.TransactAsync(transaction => Store.Queues.EnqueueAsync(transaction, "traced", value).AsTask());

        await Until.True(() => attempts.Count == 6, "each item has had two attempts");
        Assert.All(
            attempts,
            one => Assert.Equal(
                ("process traced", ActivityKind.Consumer, request.TraceId, one.Span.ParentSpanId, one.Id),
                (
                    one.Span.DisplayName, one.Span.Kind, one.Span.TraceId, one.Span.Links.Single().Context.SpanId,
                    one.Span.GetTagItem(QueueTracing.MessageIdTag))));
        // Tracing does not lower the number of items that fit in a transaction.
        IEnumerable<int> many = Enumerable.Range(0, 128);
        await Store.TransactAsync(
            Transaction.Always(await Task.WhenAll(many.Select(_ => Store.Queues.PrepareEnqueueAsync("all traced", value).AsTask()))));
        await Store.TransactAsync(
            transaction => Task.WhenAll(many.Select(_ => Store.Queues.EnqueueAsync(transaction, "all traced", value).AsTask())));
        Assert.Equal(256, (await Store.Queues.GetStatusAsync("all traced")).Depth);
    }

    [Fact]
    public void A_unit_test_can_construct_a_delivery_and_inspect_its_writes()
    {
        QueueDelivery<Mail> delivery = new(new Mail("a")) { Attempt = 3, IsLastAttempt = true };
        Operation put = Operation.Put("sent/a", "");

        delivery.CommitOnCompletion(Transaction.Always(put));

        Assert.Same(put, Assert.Single(delivery.CompletionTransaction.Success));
    }

    [Fact]
    public void The_backoff_doubles_up_to_its_limit() => Assert.Equal(
        [1, 2, 4, 240, 300, 300],
        ((int[])[1, 2, 3, 9, 10, int.MaxValue])
            .Select(attempt => new QueueHandlerOptions().DelayAfterFailure(attempt, random: attempt < 10 ? 0 : 7).TotalSeconds));

    [Fact]
    public void An_invalid_option_or_a_second_handler_is_refused_at_registration()
    {
        RaftKvBuilder store = new RaftKvBuilder(new ServiceCollection()).AddQueueHandler<Mail, Handler>("mails", MailJson.Default.Mail);
        (string Word, QueueHandlerOptions? Options)[] cases =
        [
            ("ConcurrencyMax is 0", new() { ConcurrencyMax = 0 }), ("AttemptsMax is 0", new() { AttemptsMax = 0 }),
            ("RetryDelay is", new() { RetryDelay = TimeSpan.MinValue }), ("RetryDelayMax is", new() { RetryDelay = TimeSpan.FromHours(1) }),
            ("TimeToLive is", new() { TimeToLive = TimeSpan.Zero }), ("Timeout is", new() { Timeout = TimeSpan.Zero }),
            ("already has a handler", null),
        ];

        Assert.All(
            cases,
            one => Assert.Contains(
                one.Word,
                Assert.Throws<ArgumentException>(() => store.AddQueueHandler<Mail, Handler>("mails", MailJson.Default.Mail, one.Options)).Message,
                StringComparison.Ordinal));
    }

    private Task UntilDegradedAsync(TestHost host, string text) => Until.True(
        async () =>
        {
            _clock.Advance(Hour);
            HealthReportEntry check = (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["raftkv-queue-mails"];
            return check.Status == HealthStatus.Degraded && check.Description!.Contains(text, StringComparison.Ordinal);
        },
        $"the health check reports '{text}'");

    private async Task EnqueueAsync(params string[] recipients)
    {
        foreach (string to in recipients)
            await Store.Queues.EnqueueAsync("mails", new Mail(to), MailJson.Default.Mail);
    }

    private Task<TestHost> StartAsync(QueueHandlerOptions options, Work work) => StartAsync(
        store => store.AddQueueHandler<Mail, Handler>("mails", MailJson.Default.Mail, options).Services.AddSingleton(work).AddHealthChecks());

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

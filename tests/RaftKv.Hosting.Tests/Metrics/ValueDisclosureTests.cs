using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Objects;
using RaftKv.Tests.Objects;
using Stock = System.Collections.Generic.Dictionary<string, int>;

namespace RaftKv.Hosting.Tests;

/// <summary>Every feature fails on a stored value, which must then be in no log line, trace, health text or exception.</summary>
/// <remarks>The test listens to all traces of the process, so it runs alone.</remarks>
[Long]
[Collection(nameof(BackgroundWorkTests))]
public sealed class ValueDisclosureTests
{
    private const string Marker = "hunter2";

    private static readonly JsonTypeInfo<Stock> StockType = JsonSerializerOptions.Default.GetTypeInfo<Stock>();

    // The serializer quotes an invalid literal in its message, and the names of properties in its path.
    [Theory]
    [InlineData($"n{Marker}")]
    [InlineData($$"""{"{{Marker}}":"{{Marker}}"}""")]
    [InlineData($$"""{"{{Marker}}":[t{{Marker}}]}""")]
    public async Task No_feature_discloses_a_value_that_it_cannot_read(string value)
    {
        OutputRecorder output = new();
        using ActivityListener listener = output.ListenToTraces();
        using TemporaryFolder folder = new();
        await PlantAsync(folder, value);
        await using TestHost host = await StartAsync(folder, output);
        KeyValueStore store = host.Store;
        using ReplicatedObject<Bank> bank = store.OpenObject<Bank, BankJson>("bank");
        Func<Task>[] failingCalls =
        [
            async () => await store.GetAsync("stock/tea", StockType),
            async () => await store.RangeAsync(KeyRange.Prefix("stock/"), StockType),
            async () => (await store.GetAsync("stock/tea"))!.ValueAs(StockType),
            async () => await store.UpdateAsync("stock/tea", StockType, static stock => stock!),
            async () => await store.Counters.AddAsync("stock/tea", 1),
            async () => await store.Counters.GetAsync("stock/tea"),
            async () => await bank.QueryAsync(static state => state.Notes.Count),
        ];

        foreach (Func<Task> call in failingCalls)
            output.Add(await Assert.ThrowsAnyAsync<Exception>(call));
        output.Add(await Record.ExceptionAsync(() => host.Services.GetRequiredService<IDistributedCache>().GetAsync("entry")));
        output.Add((await host.Services.GetRequiredService<PrefixView<Stock>>().WaitAsync(0)).Unreadable["tea"]);
        await Until.True(async () => (await store.Queues.GetStatusAsync("orders")).DeadLetters == 1, "the item is a dead letter");
        output.Add(Assert.Single((await store.Queues.ListItemsAsync("orders", QueueItemState.Dead)).Items).Reason);
        await Until.True(() => output.Contains("not the state of a job") && output.Contains("settings/Shop/Max"), "the job and the setting fail");
        foreach (HealthReportEntry check in (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries.Values)
            output.Add($"{check.Description} {check.Exception} {string.Join(' ', check.Data)}");

        Assert.True(output.Contains("span"));
        Assert.DoesNotContain(output.Texts, static text => text.Contains(Marker, StringComparison.Ordinal));
    }

    private static async Task PlantAsync(TemporaryFolder folder, string value)
    {
        await using TestHost host = await TestHost.StartAsync(folder);
        using (ReplicatedObject<Bank> bank = host.Store.OpenObject<Bank, BankJson>("bank"))
            await bank.ExecuteAsync(new Note("first"));
        IEnumerable<string> objectKeys = (await host.Store.RangeAsync(KeyRange.Prefix("raftkv/objects/"))).Items.Select(static pair => pair.KeyText);
        foreach (string key in objectKeys.Concat(["stock/tea", "cache/entry", "settings/Shop/Max", "raftkv/jobs/cleanup/state"]))
            await host.Store.PutAsync(key, value);
        await host.Store.Queues.EnqueueAsync("orders", System.Text.Encoding.UTF8.GetBytes(value));
    }

    private static Task<TestHost> StartAsync(TemporaryFolder folder, OutputRecorder output) => TestHost.StartAsync(folder, builder =>
    {
        builder.Services.AddSingleton<ILoggerFactory>(output.Log).AddHealthChecks().AddRaftKv();
        builder.Services.AddOptions<Shop>().BindConfiguration("Shop");
        builder.AddRaftKv()
            .AddLiveConfiguration(builder.Configuration)
            .AddDistributedCache()
            .AddView("stock/", StockType)
            .AddJob<Work>("cleanup", TimeSpan.FromDays(1))
            .AddQueueHandler<Stock, Work>("orders", StockType, new() { AttemptsMax = 1, RetryDelay = TimeSpan.Zero });
    });

    internal sealed class Shop
    {
        public int Max { get; set; }
    }

    internal sealed class Work : IQueueHandler<Stock>, IScheduledJob
    {
        public Task HandleAsync(QueueDelivery<Stock> delivery, CancellationToken cancellationToken) => Task.CompletedTask;

        public Task RunAsync(JobRun run, CancellationToken cancellationToken) => Task.CompletedTask;
    }

    // Unlike LineLogger, it also keeps the exceptions of log lines.
    private sealed class OutputRecorder
    {
        private readonly ConcurrentQueue<string> _texts = new();

        public LineLogger Log { get; } = new() { IncludesExceptions = true };

        public IEnumerable<string> Texts => _texts.Concat(Log.Lines);

        public void Add(object? output) => _texts.Enqueue($"{output}");

        public bool Contains(string part) => Texts.Any(text => text.Contains(part, StringComparison.Ordinal));

        public ActivityListener ListenToTraces()
        {
            ActivityListener listener = new()
            {
                ShouldListenTo = static source => source.Name.StartsWith("RaftKv", StringComparison.Ordinal),
                Sample = static (ref _) => ActivitySamplingResult.AllDataAndRecorded,
                ActivityStopped = span => Add(
                    $"span {span.StatusDescription} {string.Join(' ', span.TagObjects.Concat(span.Events.SelectMany(static one => one.Tags)))}"),
            };
            ActivitySource.AddActivityListener(listener);
            return listener;
        }
    }
}

using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests.Queues;

/// <summary>A queue of JSON strings, in which an item's group is the first letter of its value.</summary>
internal sealed record GroupedQueue(IKeyValueStore Store, string Name)
{
    /// <summary>Options with which a failed item becomes a dead letter, and its group continues.</summary>
    public static readonly TakeOptions Continuing =
        new() { WaitTimeout = TimeSpan.Zero, TimeToLive = Homes.LeaseTime, AttemptsMax = 1, ContinuesGroupAfterDeadLetter = true };

    private static readonly JsonTypeInfo<string> Text = JsonSerializerOptions.Default.GetTypeInfo<string>();
    private static readonly TakeOptions NoWait = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = Homes.LeaseTime };

    public async Task<string[]> AddAsync(params string[] values)
    {
        List<string> ids = [];
        foreach (string value in values)
            ids.Add(await Store.Queues.EnqueueAsync(Name, value, Text, value[..1]));
        return [.. ids];
    }

    public ValueTask<Operation> PrepareAsync(string value) => Store.Queues.PrepareEnqueueAsync(Name, value, Text, value[..1]);

    public async Task<Transaction> PrepareTransactionAsync(IEnumerable<string> values)
    {
        List<Operation> items = [];
        foreach (string value in values)
            items.Add(await PrepareAsync(value));
        return Transaction.Always(items);
    }

    /// <summary>Runs a hosted handler until only dead letters are left.</summary>
    public async Task HandleAsync(QueueHandlerOptions options, Func<QueueDelivery<string>, Task> handle)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        new RaftKvBuilder(builder.Services.AddSingleton(Store).AddSingleton(handle))
            .AddQueueHandler<string, Handler>(Name, Text, options);
        using IHost host = builder.Build();
        await host.StartAsync();
        await Until.True(async () => (await GetStatusAsync()).Depth == 0, "the queue is drained");
        await host.StopAsync();
    }

    public ValueTask<QueueStatus> GetStatusAsync() => Store.Queues.GetStatusAsync(Name);

    public async Task<QueueItem> TakeAsync(string expected, TakeOptions? options = null)
    {
        QueueItem? item = await Store.Queues.TakeAsync(Name, options ?? NoWait);
        Assert.Equal(expected, item?.ValueText.Trim('"'));
        return item!;
    }

    public async Task AssertNothingIsReadyAsync() => Assert.Null(await Store.Queues.TakeAsync(Name, NoWait));

    /// <summary>Completes the items, checks that the queue leaves no key behind, and returns the items' numbers.</summary>
    public async Task<long[]> DrainAsync(params string[] expected)
    {
        List<long> numbers = [];
        foreach (string value in expected)
        {
            QueueItem item = await TakeAsync(value);
            numbers.Add(item.SequenceNumber);
            await item.CompleteAsync();
        }
        await AssertNothingIsReadyAsync();
        Assert.Empty((await Store.RangeAsync(KeyRange.Prefix($"{Name}/"))).Items.Select(static pair => pair.KeyText));
        return [.. numbers];
    }

    private sealed class Handler(Func<QueueDelivery<string>, Task> handle) : IQueueHandler<string>
    {
        public Task HandleAsync(QueueDelivery<string> delivery, CancellationToken cancellationToken) => handle(delivery);
    }
}

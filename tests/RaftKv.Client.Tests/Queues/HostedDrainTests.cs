using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Client.Tests.Support;
using RaftKv.Hosting;

namespace RaftKv.Client.Tests.Queues;

/// <summary>Every kind of store accepts the transactions in which completions travel with claims.</summary>
public sealed class HostedDrainTests(Homes homes)
{
    private const int Items = 120;

    private static readonly JsonTypeInfo<int> Number = JsonSerializerOptions.Default.GetTypeInfo<int>();

    [Long, Slow]
    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Handlers_run_each_item_of_a_backlog_once(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        foreach (int handlers in (int[])[1, 32])
        {
            string queue = $"hosted-drain-{handlers}";
            await Task.WhenAll(Enumerable.Range(0, Items).Select(number => store.Queues.EnqueueAsync(queue, number, Number).AsTask()));
            ConcurrentQueue<(int Value, int Attempt)> deliveries = new();
            HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
            new RaftKvBuilder(builder.Services.AddSingleton(store).AddSingleton(deliveries))
                .AddQueueHandler<int, Handler>(queue, Number, new() { ConcurrencyMax = handlers, TimeToLive = Homes.LeaseTime });
            using IHost host = builder.Build();

            await host.StartAsync();
            await Until.True(async () => (await store.Queues.GetStatusAsync(queue)).Depth == 0, "the queue is drained");
            await host.StopAsync();

            Assert.Equal(Enumerable.Range(0, Items).Select(static number => (number, 1)), deliveries.Order());
        }
    }

    private sealed class Handler(ConcurrentQueue<(int Value, int Attempt)> deliveries) : IQueueHandler<int>
    {
        public Task HandleAsync(QueueDelivery<int> delivery, CancellationToken cancellationToken)
        {
            deliveries.Enqueue((delivery.Value, delivery.Attempt));
            return Task.CompletedTask;
        }
    }
}

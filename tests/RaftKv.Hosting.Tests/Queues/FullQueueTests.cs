using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Client;
using RaftKv.Etcd;
using RaftKv.Hosting.Queues;
using RaftKv.Samples.Cluster.Processes;
using static RaftKv.Hosting.Tests.Queues.QueueReplicas;

namespace RaftKv.Hosting.Tests.Queues;

/// <summary>Handlers whose queue has filled the store, which nobody compacts.</summary>
[Long]
public sealed class FullQueueTests
{
    // The history of the small items' claims exceeds the reserve, so their completions must extend it. A client's completions cannot do that.
    [Theory, Slow]
    [InlineData(false, 1, 800)]
    [InlineData(false, 8, 800)]
    [InlineData(true, 1, 20_000)]
    [InlineData(true, 8, 20_000)]
    public async Task Handlers_drain_a_queue_at_its_quota(bool isRemote, int handlers, int itemBytes)
    {
        using TemporaryFolder folder = new();
        IPEndPoint address = FreePorts.Pick(1)[0];
        WebApplicationBuilder builder = WebApplication.CreateBuilder(TestHost.InDevelopment(folder));
        builder.Logging.ClearProviders();
        builder.AddRaftKv(static options => (options.RequestTimeout, options.StoreBytesMax) = (Until.WaitLimit, 1 << 20));
        builder.Services.AddEtcdApi().AddEtcdServer(address);
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using WebApplication application = builder.Build();
        await application.StartAsync();
        await using RaftKvClient client = new(new RaftKvClientOptions { EndPoints = $"{address}", RequestTimeout = Until.WaitLimit });
        KeyValueStore store = application.Services.GetRequiredService<KeyValueStore>();
        int count = 0;
        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(async () =>
        {
            for (; count < 10_000; count++)
                await EnqueueAsync(store, [Incompressible.Bytes(itemBytes)]);
        });
        ConcurrentQueue<int> attempts = new();
        using CancellationTokenSource stopping = new();
        QueueHandlerOptions options = new() { ConcurrencyMax = handlers, TimeToLive = Until.WaitLimit };

        Task worker = new QueueWorker<byte[]>(isRemote ? client : store, Name, TypeOf<byte[]>(), options, HandleAsync, new LineLogger())
            .RunAsync(stopping.Token, CancellationToken.None);
        await Until.True(async () => (await store.Queues.GetStatusAsync(Name)).Depth == 0, "the queue is drained");

        await stopping.CancelAsync();
        await worker;
        Assert.Equal(RaftKvError.NoSpace, refusal.Error);
        Assert.Equal(Enumerable.Repeat(1, count), attempts);
        await application.StopAsync();

        Task HandleAsync(QueueDelivery<byte[]> delivery, CancellationToken token)
        {
            attempts.Enqueue(delivery.Attempt);
            return Task.CompletedTask;
        }
    }
}

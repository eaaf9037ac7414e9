using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Hosting.Queues;
using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests.Queues;

/// <summary>Runs queue workers on simulated members.</summary>
internal static class QueueReplicas
{
    public const string Name = "work";

    public static LineLogger Start<T>(
        IKeyValueStore store, QueueHandlerOptions options, Func<QueueDelivery<T>, Task> handle, CancellationToken stopping = default)
    {
        LineLogger log = new();
        _ = new QueueWorker<T>(store, Name, TypeOf<T>(), options, (item, _) => handle(item), log).RunAsync(stopping, CancellationToken.None);
        return log;
    }

    public static async Task EnqueueAsync<T>(IKeyValueStore store, IEnumerable<T> values, TimeSpan delay = default)
    {
        foreach (T[] group in values.Chunk(500))
            await Task.WhenAll(group.Select(value => store.Queues.EnqueueAsync(Name, value, TypeOf<T>(), delay).AsTask()));
    }

    public static async Task UntilDrainedAsync(SimulatedMember member)
    {
        while ((await member.Store.Queues.GetStatusAsync(Name)).Depth > 0)
            await member.SettleAsync();
    }

    public static async Task PassAsync(SimulatedMember member, int seconds)
    {
        for (int second = 0; second < seconds; second++)
            await member.SettleAsync();
    }

    public static JsonTypeInfo<T> TypeOf<T>() => JsonSerializerOptions.Default.GetTypeInfo<T>();
}

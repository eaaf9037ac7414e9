using System.Net;
using System.Text;
using RaftKv.Coordination;
using RaftKv.Raft;

namespace RaftKv.Released.Tests;

/// <summary>A member that uses a queue through the released API only, so that it runs with the libraries of a release too.</summary>
internal static class QueueReplica
{
    public const string Name = "mails";

    public static async Task<KeyValueStore> OpenAsync(string directory, int member, IPEndPoint[] addresses, TimeProvider? leaseTime = null) =>
        await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Path.Combine(directory, $"{member}"),
            NodeId = new NodeId(member + 1),
            Listen = addresses[member],
            Members = addresses.Index().ToDictionary(one => new NodeId(one.Index + 1), one => (EndPoint)one.Item),
            RequestTimeout = TimeSpan.FromMinutes(1),
            LeaseTimeProvider = leaseTime,
        });

    /// <returns>A function that takes <c>take</c>, <c>wait</c>, <c>complete</c>, <c>release</c>, <c>stop</c>, or a value to enqueue.</returns>
    public static async Task<Func<string, Task<string?>>> StartAsync(string directory, int member, IPEndPoint[] addresses)
    {
        KeyValueStore store = await OpenAsync(directory, member, addresses);
        WaitOptions noWait = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = TimeSpan.FromHours(1) };
        QueueItem? held = null;
        return async word =>
        {
            if (word == "take")
                return (held = await store.Queues.TakeAsync(Name, noWait))?.ValueText;
            if (word == "wait")
                return (held = await store.Queues.TakeAsync(Name, new WaitOptions { TimeToLive = noWait.TimeToLive }))?.ValueText;
            await (word switch
            {
                "complete" => held!.CompleteAsync(),
                "release" => held!.DisposeAsync(),
                "stop" => store.DisposeAsync(),
                _ => store.Queues.EnqueueAsync(Name, Encoding.UTF8.GetBytes(word)),
            });
            return null;
        };
    }
}

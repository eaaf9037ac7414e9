using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Net;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Transactions;

namespace RaftKv.Released.Tests;

/// <summary>A member with a release's libraries and one with today's compare their stores. A slice is sound only if both agree.</summary>
public sealed class MixedAttestationTests
{
    private const string ClusterId = "mixed-attestation";

    // Two slices of keys and history, and one of blobs.
    private const int SlicesPerPass = 3;

    /// <summary>Starts a member through the released API only. Its store will be larger than its cache.</summary>
    /// <returns>A function that takes <c>fill</c>, <c>put</c>, <c>lead</c> or <c>stop</c>.</returns>
    public static async Task<Func<string, Task>> StartAsync(string directory, int member, IPEndPoint[] addresses)
    {
        KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            ClusterId = ClusterId,
            DataDirectory = Path.Combine(directory, $"{member}"),
            NodeId = new NodeId(member + 1),
            Listen = addresses[member],
            Members = addresses.Index().ToDictionary(one => new NodeId(one.Index + 1), one => (EndPoint)one.Item),
            RequestTimeout = TimeSpan.FromMinutes(2),
            AttestationInterval = TimeSpan.FromMilliseconds(100),
            CacheBytes = 2 << 20,
            LogSegmentBytes = 1 << 20,
        });
        return word => word switch
        {
            "fill" => FillAsync(store),
            "put" => store.PutAsync("trickle", "").AsTask(),
            "lead" => Until.True(() => TryLeadAsync(store, new NodeId(member + 1)), "the member leads"),
            _ => store.DisposeAsync().AsTask(),
        };
    }

    [Fact, Long, Slow]
    public async Task A_mixed_cluster_attests_a_whole_pass_under_each_leader_without_a_false_alarm()
    {
        LibraryContext release = MixedObjectTests.LastRelease();
        ConcurrentQueue<string> outcomes = [];
        using MeterListener listener = Listen(ClusterId, outcomes);
        using TemporaryFolder folder = new();
        IPEndPoint[] addresses = [.. FreePorts.Pick(2)];
        Func<string, Task>[] members = await Task.WhenAll(
            StartAsync(folder.Path, 0, addresses),
            release.Call<Task<Func<string, Task>>>(typeof(MixedAttestationTests), nameof(StartAsync), folder.Path, 1, addresses));
        try
        {
            await members[0]("fill");
            foreach (Func<string, Task> member in members)
            {
                await member("lead");
                // One slice may have begun before.
                int wanted = outcomes.Count + (members.Length * (SlicesPerPass + 1));
                await Until.True(
                    async () =>
                    {
                        await member("put");
                        return outcomes.Count >= wanted;
                    },
                    "both members have compared a whole pass");
            }

            Assert.Equal(["sound"], outcomes.Distinct());
        }
        finally
        {
            await Task.WhenAll(members.Select(member => member("stop")));
        }
    }

    private static async Task FillAsync(KeyValueStore store)
    {
        long session = await store.OpenWriteSessionAsync();
        foreach (int slot in (int[])[200, 100, 0])
            await store.WriteOnceAsync(Operation.Put("once", ""), new WriteId(session, slot, 1));
        foreach (int[] numbers in Enumerable.Range(0, 6000).Chunk(200))
        {
            await Task.WhenAll(numbers.Select(Task (number) => number % 23 == 0
                ? store.DeleteAsync($"key/{number % 2000}").AsTask()
                : store.PutAsync($"key/{number % 2000}", $"{number}".PadRight(number % 7 * 300)).AsTask()));
        }
    }

    private static async Task<bool> TryLeadAsync(KeyValueStore store, NodeId member)
    {
        try
        {
            await store.Members.MoveLeaderAsync(member);
            return true;
        }
        catch (RaftKvException)
        {
            // On a busy machine, a transfer can time out or meet an election.
            return false;
        }
    }

    /// <summary>Collects the outcome of each slice that a member of a cluster compares.</summary>
    internal static MeterListener Listen(string clusterId, ConcurrentQueue<string> outcomes)
    {
        MeterListener listener = new()
        {
            InstrumentPublished = (instrument, self) =>
            {
                if (instrument.Name == "raftkv.state.attested" && instrument.Meter.Tags!.Any(tag => Equals(tag.Value, clusterId)))
                    self.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<long>(
            (_, _, tags, _) => outcomes.Enqueue((string)tags.ToArray().Single(tag => tag.Key == "raftkv.outcome").Value!));
        listener.Start();
        return listener;
    }
}

using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Client;
using RaftKv.Coordination;
using static RaftKv.Hosting.Tests.Metrics.OtlpReceiver;

namespace RaftKv.Hosting.Tests.Metrics;

/// <summary>What a metrics backend receives. These tests run alone, because the SDK collects from the whole process.</summary>
[Long]
[CollectionDefinition(nameof(OtlpTests), DisableParallelization = true)]
[Collection(nameof(OtlpTests))]
public sealed class OtlpTests
{
    [Fact]
    public async Task The_median_of_every_histogram_is_within_a_factor_of_two_of_the_true_one()
    {
        ConcurrentQueue<(string Name, double Value)> samples = new();
        using MeterListener listener = new() { InstrumentPublished = static (instrument, own) => own.EnableMeasurementEvents(instrument) };
        listener.SetMeasurementEventCallback<double>((instrument, value, _, _) => samples.Enqueue((instrument.Name, value)));
        listener.SetMeasurementEventCallback<long>((instrument, value, _, _) => samples.Enqueue((instrument.Name, value)));
        listener.Start();
        await using OtlpReceiver receiver = await StartAsync();
        await using (KeyValueStore store = await OpenAsync("shop"))
        {
            await using EtcdPort port = await EtcdPort.OpenAsync(store);
            await using RaftKvClient client = new(new RaftKvClientOptions { EndPoints = port.Url, RequestTimeout = Until.WaitLimit });
            await (await store.Locks.AcquireAsync("lock")).ReleaseAsync();
            for (int put = 0; put < 1000; put++)
                await client.PutAsync("key", "value");
            await client.GetAsync("key");
        }

        ILookup<string, Point> histograms = receiver.Collect().Where(point => point.Bounds.Length > 0).ToLookup(point => point.Name);

        Assert.All(histograms, points =>
        {
            double[] values = [.. samples.Where(sample => sample.Name == points.Key).Select(sample => sample.Value).Order()];
            int bucket = points.SelectMany(point => point.Counts.SelectMany((count, index) => Enumerable.Repeat(index, (int)count))).Order()
                .ElementAt(values.Length / 2);
            double median = values[values.Length / 2];
            Assert.InRange(points.First().Bounds[bucket], median, Math.Max(2 * median, 0.0001));
        });
        Assert.Equal(10, histograms.Count);
    }

    [Fact]
    public async Task Each_of_two_stores_has_its_own_tags_on_every_data_point()
    {
        await using OtlpReceiver receiver = await StartAsync();
        await using KeyValueStore first = await OpenAsync("first");
        await using KeyValueStore second = await OpenAsync("second");
        await first.PutAsync("key", "1");
        await second.PutAsync("key", "1");
        await second.PutAsync("key", "2");

        ILookup<string?, Point> points = receiver.Collect().ToLookup(point => point.Tags.GetValueOrDefault("raftkv.cluster"));

        Assert.All(points[null], point => Assert.Matches(@"^raftkv\.(client|lock|queue)\.", point.Name));
        Assert.All(points["first"].Concat(points["second"]), point => Assert.Equal("1", point.Tags["raftkv.node"]));
        Assert.Equal((2, 3), (Sum(points["first"], "raftkv.store.revision"), Sum(points["second"], "raftkv.store.revision")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Held_and_lost_locks_and_waits_are_counted_without_their_names(bool usesClient)
    {
        await using OtlpReceiver receiver = await StartAsync();
        await using KeyValueStore member = await OpenAsync("shop");
        await using EtcdPort port = await EtcdPort.OpenAsync(member);
        await using RaftKvClient client = new(new RaftKvClientOptions { EndPoints = port.Url, RequestTimeout = Until.WaitLimit });
        IKeyValueStore store = usesClient ? client : member;
        LockOptions options = new() { TimeToLive = TimeSpan.FromHours(1), WaitTimeout = TimeSpan.FromMilliseconds(1) };
        long heldBefore = Sum(Collect(), "raftkv.lock.held");

        await (await store.Locks.AcquireAsync("locks/released", options)).ReleaseAsync();
        await using LockHandle held = await store.Locks.AcquireAsync("locks/held", options);
        await using SemaphoreHandle slot = await store.Semaphores.AcquireAsync("locks/slots", 2, options);
        await using LockHandle lost = await store.Locks.AcquireAsync("locks/lost", options);
        Assert.Null(await store.Locks.AcquireOrDefaultAsync("locks/held", options));
        Assert.Equal(heldBefore + 3, Sum(Collect(), "raftkv.lock.held"));
        await member.DeleteAsync(KeyRange.Prefix("locks/lost/"));
        await Until.True(() => Sum(Collect(), "raftkv.lock.lost") > 0, "the loss is counted");

        Point[] points = Collect();
        Assert.Equal((heldBefore + 2, 1), (Sum(points, "raftkv.lock.held"), Sum(points, "raftkv.lock.lost")));
        Assert.Equal(
            [("acquired", 4), ("timeout", 1)],
            points.Where(point => point.Name == "raftkv.lock.wait.duration").Select(point => (point.Tags["raftkv.outcome"], point.Value)).Order());
        Assert.DoesNotContain(points.SelectMany(point => point.Tags.Values), tag => tag.Contains("locks/", StringComparison.Ordinal));

        Point[] Collect() => [.. receiver.Collect().Where(point => point.Tags.GetValueOrDefault("raftkv.cluster") == (usesClient ? null : "shop"))];
    }

    private static long Sum(IEnumerable<Point> points, string name) => points.Where(point => point.Name == name).Sum(point => point.Value);

    private static Task<KeyValueStore> OpenAsync(string cluster) => KeyValueStore.OpenAsync(
        new() { ClusterId = cluster, Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit, LeaseTimeProvider = new FakeTimeProvider() });
}

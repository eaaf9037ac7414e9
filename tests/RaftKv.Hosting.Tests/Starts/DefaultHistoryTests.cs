using System.Net;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests.Starts;

/// <summary>Which stores have the default history limit. Source: docs/reference/limits.md.</summary>
public sealed class DefaultHistoryTests : IDisposable
{
    private const long DefaultLimit = 256 << 20;

    private readonly TemporaryFolder _folder = new();
    private readonly IReadOnlyList<IPEndPoint> _addresses = FreePorts.Pick(3);

    public void Dispose() => _folder.Dispose();

    // A store that is created with a history option has the same files as one of an earlier release.
    [Theory]
    [InlineData(null, DefaultLimit)]
    [InlineData(0L, 0)]
    public async Task A_store_has_the_limit_if_it_was_created_without_a_history_option_however_briefly_it_ran(long? firstOption, long limit)
    {
        await using (KeyValueStore first = await KeyValueStore.OpenAsync(Member(0, count: 1, firstOption)))
            await first.PutAsync("k", "v");

        await using KeyValueStore store = await KeyValueStore.OpenAsync(Member(0, count: 1));

        Assert.Equal(limit, store.HistoryMonitor.Policy.ReadLimitBytes());
    }

    [Long]
    [Fact]
    public async Task All_members_of_a_new_cluster_get_the_limit()
    {
        KeyValueStore[] stores = await OpenClusterAsync(historyBytesMax: null);
        try
        {
            await stores[0].PutAsync("k", "v");
            Assert.Contains(stores, static store => store.HistoryMonitor.Policy.ReadLimitBytes() == DefaultLimit);
            await Until.True(() => stores.All(static store => store.HistoryMonitor.Policy.ReadLimitBytes() == DefaultLimit), "all have the limit");
        }
        finally
        {
            await CloseAsync(stores);
        }
    }

    [Long]
    [Fact]
    public async Task A_member_with_a_new_disk_does_not_limit_the_history_of_an_existing_cluster()
    {
        KeyValueStore[] stores = await OpenClusterAsync(historyBytesMax: 0);
        try
        {
            await stores[0].PutAsync("k", "v");
            await Until.True(() => stores.All(static store => store.Status.IsReady), "all are ready");
            await stores[2].DisposeAsync();
            Directory.Delete(Path.Combine(_folder.Path, "2"), recursive: true);
            stores[2] = await KeyValueStore.OpenAsync(Member(2, count: 3));
            await stores[2].PutAsync("k", "v");

            Assert.Equal(0, stores[2].HistoryMonitor.Policy.ReadLimitBytes());
        }
        finally
        {
            await CloseAsync(stores);
        }
    }

    private static Task CloseAsync(KeyValueStore[] stores) => Task.WhenAll(stores.Select(static store => store.DisposeAsync().AsTask()));

    private Task<KeyValueStore[]> OpenClusterAsync(long? historyBytesMax) =>
        Task.WhenAll(Enumerable.Range(0, 3).Select(index => KeyValueStore.OpenAsync(Member(index, count: 3, historyBytesMax))));

    private KeyValueStoreOptions Member(int index, int count, long? historyBytesMax = null) => new()
    {
        DataDirectory = Path.Combine(_folder.Path, $"{index}"), LogSegmentBytes = 65536, RequestTimeout = Until.WaitLimit,
        HistoryBytesMax = historyBytesMax, NodeId = new NodeId(index + 1), Listen = count > 1 ? _addresses[index] : null,
        Members = _addresses.Take(count).Index().ToDictionary(static at => new NodeId(at.Index + 1), static EndPoint (at) => at.Item),
    };
}

using RaftKv.Commands;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Testing.Disk;
using RaftKv.Transactions;

namespace RaftKv.Tests;

/// <summary>Reads that are large, or wait for the disk.</summary>
public sealed class LongReadTests
{
    private const int CacheBytes = 1 << 20;

    [Long]
    [Theory]
    [InlineData("range")]
    [InlineData("transaction")]
    [InlineData("range of one key")]
    [InlineData("get")]
    [InlineData("after a barrier")]
    public async Task A_leader_keeps_serving_while_more_reads_hang_than_it_has_CPUs(string kind)
    {
        using ManualResetEventSlim hangs = new(), goOn = new(initialState: true);
        byte[] slow = "only the disk has this"u8.ToArray();
        await using Trio trio = await Trio.OpenAsync(
            attestationInterval: TimeSpan.FromHours(1), cacheBytes: CacheBytes,
            openStorage: path => new HangingDirectory(OsDirectory.Open(path), hangs, goOn) { SlowBytes = slow });
        KeyValueStore leader = trio.Stores[await trio.UntilLeaderAsync()];
        // The writer would read an earlier value from the disk too, to pack it.
        await Until.True(
            () => trio.Stores.All(store => store.ObjectHostServices.Node.Status.ActiveFormat.Machine == MachineFormat.Newest),
            "the newest format is active");
        byte[] value = [.. slow, .. Incompressible.Bytes(CacheBytes)];
        await trio.UntilReachedAsync((await leader.PutAsync("large"u8.ToArray(), value)).Revision);
        // Only now, because a follower that lags gets the value from the leader's log file.
        goOn.Reset();
        hangs.Reset();

        Task<KeyValue>[] reads = [.. Enumerable.Range(0, Environment.ProcessorCount + 1).Select(_ => Task.Run(() => ReadAsync(leader, kind)))];
        try
        {
            await Until.True(() => hangs.IsSet, "a read waits for the disk");
            await leader.PutAsync("small", "beside").AsTask().WaitAsync(OneMember.RequestTime);
            RangeResult beside = await leader.RangeAsync(KeyRange.Prefix("small")).AsTask().WaitAsync(OneMember.RequestTime);
            Assert.Equal("beside", Assert.Single(beside.Items).ValueText);
            Assert.DoesNotContain(reads, read => read.IsCompleted);
        }
        finally
        {
            goOn.Set();
        }
        Assert.All(await Task.WhenAll(reads), pair => Assert.True(pair.Value.Span.SequenceEqual(value)));
    }

    [Long]
    [Fact]
    public async Task Enumerating_an_old_revision_reads_each_page_about_once()
    {
        const int keys = 10_000;
        SimulatedDisk disk = new(new SplittableRandom(1));
        await using KeyValueStore store = await KeyValueStore.OpenAsync(
            new KeyValueStoreOptions { Storage = disk.Root, CacheBytes = CacheBytes, RequestTimeout = OneMember.RequestTime });
        for (int round = 0; round < 2; round++)
        {
            foreach (int[] some in Enumerable.Range(0, keys).Chunk(100))
                await store.TransactAsync(Transaction.When().Then([.. some.Select(key => Operation.Put($"{key:D6}", new string('v', 256)))]));
        }

        long before = disk.Reads;
        Assert.Equal(keys, await store.EnumerateAsync(KeyRange.All, new RangeOptions { PageSize = 100, Revision = 1 + keys / 100 }).CountAsync());
        Assert.InRange(disk.Reads - before, 1, 4 * store.Status.StoreBytesUsed / 4096);
    }

    private static async Task<KeyValue> ReadAsync(KeyValueStore store, string kind) => kind switch
    {
        "range" => (await store.RangeAsync(KeyRange.All)).Items[0],
        "transaction" => ((RangeResult)(await store.TransactAsync(Transaction.When().Then(Operation.Get("large")))).Results[0]).Items[0],
        "range of one key" => (await store.RangeAsync(KeyRange.Single("large"))).Items[0],
        "after a barrier" => (await store.GetAsync("large", new ReadOptions { Revision = await store.ReadBarrierAsync(), Serializable = true }))!,
        _ => (await store.GetAsync("large"))!,
    };
}

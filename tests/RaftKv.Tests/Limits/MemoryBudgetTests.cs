using System.Text;
using RaftKv.Raft;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Limits;

/// <summary>One figure sizes a member, and there are ways to read more than fits it.</summary>
public sealed class MemoryBudgetTests
{
    private const long Megabyte = 1024 * 1024;

    [Theory]
    [InlineData(96)]
    [InlineData(192)]
    [InlineData(8192)]
    public void The_memory_shares_add_up_to_about_the_budget(long megabytes)
    {
        KeyValueStoreOptions options = new() { DataDirectory = "unused", MemoryBudgetBytes = megabytes * Megabyte };
        StoreMemory parts = options.DivideMemoryBudget();

        Assert.Empty(options.FindMistakes());
        long sum = parts.NodeBytes + parts.CacheBytes + (2 * parts.WatchCacheBytes) + parts.RequestBytes + parts.AnswerBytes;
        Assert.InRange((double)sum / parts.BudgetBytes, 0.99, 1.07);
    }

    [Fact]
    public void An_explicit_memory_setting_is_kept_and_a_large_budget_keeps_the_defaults()
    {
        KeyValueStoreOptions usual = new() { MemoryBudgetBytes = 1024 * Megabyte };

        Assert.Equal((usual.MemoryBytesMax, usual.CacheBytes), (usual.DivideMemoryBudget().NodeBytes, usual.DivideMemoryBudget().CacheBytes));
        KeyValueStoreOptions set = new() { MemoryBudgetBytes = 96 * Megabyte, CacheBytes = 512 * Megabyte };
        Assert.Equal(set.CacheBytes, set.DivideMemoryBudget().CacheBytes);
        Assert.Contains("MemoryBudgetBytes", new KeyValueStoreOptions { MemoryBudgetBytes = 96 }.FindMistakes()[0], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_member_logs_the_sizes_that_it_chose()
    {
        using LineLogger logger = new();
        KeyValueStoreOptions options = new()
        {
            Storage = new SimulatedDisk(new SplittableRandom(1)).Root,
            RequestTimeout = OneMember.RequestTime,
            LoggerFactory = logger,
            MemoryBudgetBytes = 192 * Megabyte,
            CacheBytes = 64 * Megabyte,
        };

        await using KeyValueStore store = await KeyValueStore.OpenAsync(options);

        Assert.Single(
            logger.Lines,
            line => line.Contains("budget of 192 MiB: CacheBytes 48 MiB, WatchCacheBytes 6 MiB, MemoryBytesMax 72 MiB", StringComparison.Ordinal));
    }

    [Long]
    [Fact]
    public void Large_writes_beyond_the_request_budget_are_rejected_before_they_are_copied()
    {
        StoreWorld world = new(1, options: new KeyValueStoreOptions { MemoryBudgetBytes = 64 * Megabyte });
        KeyValueStore store = world.Store(world.Cluster.Leader!);
        byte[] value = new byte[Megabyte];

        Task<PutResult>[] puts = [.. Enumerable.Range(0, 200).Select(_ => store.PutAsync("k"u8.ToArray(), value).AsTask())];
        world.Cluster.RunUntil(() => puts.All(put => put.IsCompleted));

        Assert.Equal(store.Memory.RequestBytes / Megabyte, puts.Count(put => put.IsCompletedSuccessfully));
        Assert.All(puts.Where(put => put.IsFaulted), put =>
            Assert.True(put.Exception!.InnerException is RaftKvException { Error: RaftKvError.Busy, Outcome: WriteOutcome.NotApplied }));
        world.Run(store.PutAsync("k"u8.ToArray(), value));
    }

    [Fact]
    public async Task A_range_read_in_parts_equals_the_whole_range_despite_concurrent_writes()
    {
        SplittableRandom random = new(3);
        await using OneMember member = await OneMember.OpenAsync();
        KeyValueStore store = member.Store;
        for (int round = 0; round < 150; round++)
        {
            await store.PutAsync(Encoding.UTF8.GetBytes($"k{random.Next(40)}"), new byte[random.Next(300)]);
            RangeOptions options = new()
            {
                Limit = random.Chance(0.5) ? 0 : random.Next(30),
                KeysOnly = random.Chance(0.2),
                CountOnly = random.Chance(0.1),
                ModRevisionMin = random.Chance(0.7) ? 0 : random.Next(round + 1),
            };
            KeyRange keys = random.Chance(0.2) ? KeyRange.Single("k7") : KeyRange.From($"k{random.Next(5)}");
            RangeResult whole = await store.RangeAsync(keys, options);

            using RangeReader reader = await store.OpenRangeAsync(keys, options);
            await store.CompactAsync((await store.PutAsync("k7", $"{round}")).Revision);
            List<int> lengths = [];
            reader.Skim((_, length) => lengths.Add(length));
            reader.Rewind();
            List<KeyValue> pairs = [];
            while (!reader.IsDone)
                pairs.AddRange(random.Chance(0.5) ? reader.Read(1 + random.Next(1000)) : reader.Read(new byte[1 + random.Next(1000)]));

            Assert.Equal(
                Text.Of(whole), Text.Of(new RangeResult { Revision = reader.Revision, Items = pairs, Count = reader.Count(), More = reader.More }));
            Assert.Equal(pairs.Select(pair => pair.Value.Length), lengths);
        }
        await Assert.ThrowsAsync<CompactedException>(() => store.OpenRangeAsync(KeyRange.All, new RangeOptions { Revision = 2 }).AsTask());
        await Assert.ThrowsAsync<FutureRevisionException>(() => store.OpenRangeAsync(KeyRange.All, new RangeOptions { Revision = 999 }).AsTask());
    }

    [Fact]
    public async Task An_open_range_reader_does_not_block_closing_the_store()
    {
        OneMember member = await OneMember.OpenAsync(new SimulatedDisk(new SplittableRandom(1)));
        await member.PutAsync("a", "b");
        using RangeReader reader = await member.Store.OpenRangeAsync(KeyRange.All);

        await member.DisposeAsync();

        Assert.Equal(RaftKvError.Stopped, Assert.Throws<RaftKvException>(() => reader.Read(1)).Error);
    }

    [Theory]
    [InlineData(SortBy.Key)]
    [InlineData(SortBy.ModRevision)]
    public async Task A_read_with_a_size_limit_returns_everything_or_nothing(SortBy order)
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.PutAsync("a", "b", "c");
        Operation all = Operation.Range(KeyRange.All, new RangeOptions { SortBy = order });
        const int Bytes = 2 * 3 * (64 + 1 + 1);

        Assert.Null(await member.Store.TryReadAsync(Transaction.Always(all, all), serializable: false, Bytes - 1));
        TransactionResult? fits = await member.Store.TryReadAsync(Transaction.Always(all, all), serializable: false, Bytes);
        Assert.All(fits!.Results, result => Assert.Equal(3, ((RangeResult)result).Items.Count));
    }
}

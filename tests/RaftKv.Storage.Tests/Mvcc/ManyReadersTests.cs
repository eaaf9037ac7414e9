using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Runs more readers than processors on a store that exceeds its cache, while keys are replaced and compacted.</summary>
public class ManyReadersTests
{
    private const int KeyCount = 40_000;
    private const int RangeKeys = 30;
    private const int CacheBytes = 3 << 20;

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Sixty_four_readers_get_whole_ranges_within_the_memory_budget(bool poisonsPages)
    {
        SplittableRandom random = new(1);
        using MvccStore store = MvccStore.Open(
            new SimulatedDisk(random.Fork("disk")).Root, new MvccOptions { PageSizeBytes = 1024, CacheBytes = CacheBytes });
        if (poisonsPages)
            store.TreeStore.PoisonUnpinnedPages();
        Replace(store, Enumerable.Range(0, KeyCount));
        Replace(store, [0]);

        Task readers = Task.WhenAll(Enumerable.Range(0, 64).Select(seed => Task.Factory.StartNew(
            () => Read(store, new SplittableRandom((ulong)seed)), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)));
        for (int round = 0; round < 300; round++)
        {
            Replace(store, Enumerable.Range(random.Next(KeyCount - RangeKeys), RangeKeys));
            store.Tidy(1000);
            if (round % 50 == 0)
                store.Checkpoint();
        }
        await readers;

        Assert.InRange(store.MemoryBytes, CacheBytes / 2, CacheBytes);
        Assert.Empty(store.Check().Defects);
    }

    private static void Replace(MvccStore store, IEnumerable<int> numbers)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.RaiseFormat(MvccStore.NewestFormat);
        batch.Compact(batch.Revision);
        foreach (int number in numbers)
            batch.DeleteRange(WorkloadStore.Key(number));
        batch.BeginCommand();
        foreach (int number in numbers)
            batch.Put(WorkloadStore.Key(number), [.. WorkloadStore.Key(number), .. new byte[120]]);
        batch.Commit(default);
    }

    private static void Read(MvccStore store, SplittableRandom random)
    {
        for (int round = 0; round < 200; round++)
        {
            int first = random.Next(KeyCount - RangeKeys);
            using MvccReadTransaction view = store.BeginRead();
            RangeResult result = view.Range(new RangeQuery
            {
                Key = WorkloadStore.Key(first),
                RangeEnd = WorkloadStore.Key(first + RangeKeys),
                Revision = random.Chance(0.5) ? view.CompactedRevision : 0,
                Order = random.Chance(0.5) ? RangeOrder.Descending : RangeOrder.None,
            });
            Assert.Equal(RangeKeys, result.Items.Count(pair => pair.Value.Span.StartsWith(pair.Key.Span)));
        }
    }
}

using System.Text;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>
/// Checkpoints are scheduled by replay cost, so that recovery is fast. These tests count the pages that a replay reads, because timings depend on the
/// machine.
/// </summary>
public class CrashReplayCostTests(ITestOutputHelper output)
{
    private const int PutsPerBatch = 100;

    [Long]
    [Theory]
    [InlineData(3, 3000)]
    [InlineData(3, 30_000)]
    [InlineData(4, 3000)]
    [InlineData(4, 30_000)]
    public void A_replay_reads_about_as_many_pages_as_the_store_expects(int format, int keys)
    {
        var options = new MvccOptions { CacheBytes = 4 << 20, CheckpointBytes = 4 << 20 };
        var disk = new SimulatedDisk(new SplittableRandom(1));
        var random = new SplittableRandom(2);
        List<int[]> sinceDurable = [];
        long expected;
        using (MvccStore store = MvccStore.OpenUnguarded(disk.Root, options))
        {
            for (int key = 0; key < keys; key += PutsPerBatch)
                Put(store, format, [.. Enumerable.Range(key, PutsPerBatch)]);
            // Run long enough to have waiting versions in several generations, and the free pages of a store under load.
            for (int put = 0; put < 60_000 || !store.CheckpointDue; put += PutsPerBatch)
            {
                if (store.CheckpointDue)
                {
                    store.Checkpoint();
                    sinceDurable.Clear();
                }
                sinceDurable.Add([.. Enumerable.Range(0, PutsPerBatch).Select(_ => random.Next(keys))]);
                Put(store, format, sinceDurable[^1]);
            }
            expected = store.TreeStore.PendingReplayCost.PagesToReread;
        }
        disk.Kill();
        // With memory for all pages, so that none is read twice.
        var ample = new MvccOptions { CacheBytes = 256 << 20, SettledBytesMax = options.CheckpointDirtyBytesThreshold };
        using MvccStore reopened = MvccStore.OpenUnguarded(disk.Root, ample);
        long before = disk.Reads;
        foreach (int[] numbers in sinceDurable)
            Put(reopened, format, numbers);
        long read = disk.Reads - before;
        output.WriteLine($"{expected} pages expected, {read} read for {sinceDurable.Count * PutsPerBatch} puts");
        // More are read when housekeeping moves pages meanwhile.
        Assert.InRange(read, 0.7 * expected, 1.1 * expected);
    }

    private static void Put(MvccStore store, int format, int[] keys)
    {
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            batch.RaiseFormat(format);
            foreach (int key in keys)
            {
                batch.BeginCommand();
                batch.Put(Encoding.ASCII.GetBytes($"key{key:D13}"), new byte[256]);
            }
            batch.Commit(default);
        }
        store.Tidy(PutsPerBatch);
    }
}

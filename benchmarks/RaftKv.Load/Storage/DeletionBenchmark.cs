using RaftKv.Load.Storage.Peers;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Load.Storage;

/// <summary>
/// A range of many keys deleted at one revision. Whoever writes next waits for all of it, so what counts is how long the batch takes.
/// </summary>
internal sealed class DeletionBenchmark(string root, int keys, List<Figure> report)
{
    private const int Rounds = 7;
    private const int KeysPerLoad = 1000;
    private const int KeysAtOnce = 4096;     // as the façade deletes them
    private const long CacheBytes = 64L << 20;

    private readonly Workload _workload = new(keys, scattered: true);
    private long _index;

    public void Run(int valueBytes)
    {
        string path = Path.Combine(root, "deletion");
        List<double> times = [];
        using (IStorageDirectory directory = OsDirectory.Open(path))
        using (MvccStore store = MvccStore.Open(directory, new MvccOptions { CacheBytes = CacheBytes, WritesAhead = true }))
        {
            for (int round = 0; round < Rounds; round++)
            {
                Load(store, valueBytes, (ulong)round);
                times.Add(Timing.Milliseconds(() => DeleteAll(store)));
                Console.Error.WriteLine($"    {times[^1]:F1} ms");
                Compact(store);
            }
        }
        Directory.Delete(path, recursive: true);
        double median = Timing.Median(times);
        report.Add(new Figure($"deleting {keys:N0} keys with values of {valueBytes} bytes, {Figure.Text(median * 1e6 / keys)} ns each", median, "ms")
        {
            Peers = [("longest", times.Max())],
            Target = "<= 50",
            Passes = median <= 50,
        });
    }

    private void Load(MvccStore store, int valueBytes, ulong seed)
    {
        Span<byte> key = stackalloc byte[Workload.KeyBytes];
        int[] numbers = _workload.Order(seed);
        for (int at = 0; at < keys; at += KeysPerLoad)
        {
            using (MvccWriteTransaction batch = store.BeginWrite())
            {
                batch.RaiseFormat(MvccStore.NewestFormat);
                foreach (int number in numbers.AsSpan(at, Math.Min(KeysPerLoad, keys - at)))
                {
                    _workload.Key(number, key);
                    batch.BeginCommand();
                    batch.Put(key, _workload.Value(number)[..valueBytes]);
                }
                batch.Commit(new StorePosition(1, ++_index));
            }
            if (store.CheckpointDue)
                store.Checkpoint();
        }
        store.Checkpoint();
    }

    private void DeleteAll(MvccStore store)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        while (batch.DeleteFirst(new byte[] { 0 }, new byte[] { 0 }, KeysAtOnce) > 0)
        {
        }
        batch.Commit(new StorePosition(1, ++_index));
    }

    private void Compact(MvccStore store)
    {
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            // Of the deletion itself the compacted revision would still tell.
            batch.Put([1], []);
            batch.Compact(batch.Revision);
            batch.Commit(new StorePosition(1, ++_index));
        }
        while (store.CompactionPending)
            store.Tidy(1000);
        store.Checkpoint();
    }
}

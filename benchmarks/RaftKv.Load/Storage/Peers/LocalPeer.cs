using RaftKv.Storage.Local;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Load.Storage.Peers;

/// <summary>The durable local store, through its public calls and with its default history.</summary>
internal sealed class LocalPeer(string directory, long cacheBytes = LoggedPeer.CacheBytes) : IPeer
{
    private readonly LocalBatch _batch = new();

    public LocalStore Store { get; private set; } = LocalStore.Open(directory, new LocalStoreOptions { CacheBytes = cacheBytes });

    public void Load(ReadOnlySpan<int> numbers, Workload workload)
    {
        Span<byte> key = stackalloc byte[Workload.KeyBytes];
        _batch.Clear();
        foreach (int number in numbers)
        {
            workload.Key(number, key);
            _batch.Put(key, workload.Value(number));
        }
        Store.Commit(_batch);
    }

    public void Finish()
    {
        Store.Dispose();
        Store = LocalStore.Open(directory, new LocalStoreOptions { CacheBytes = cacheBytes });
    }

    public long FileBytes() => new FileInfo(Path.Combine(directory, MvccStore.FileName)).Length;

    public long PointReads(ReadOnlySpan<int> numbers, Workload workload)
    {
        using LocalSnapshot snapshot = Store.OpenSnapshot();
        Span<byte> key = stackalloc byte[Workload.KeyBytes];
        Span<byte> value = stackalloc byte[Workload.ValueBytes];
        long found = 0;
        foreach (int number in numbers)
        {
            workload.Key(number, key);
            if (snapshot.TryGetValue(key, value, out _))
                found++;
        }
        return found;
    }

    public long Ranges(ReadOnlySpan<int> numbers, Workload workload)
    {
        using LocalSnapshot snapshot = Store.OpenSnapshot();
        Span<byte> key = stackalloc byte[Workload.KeyBytes];
        long bytes = 0;
        foreach (int number in numbers)
        {
            workload.Key(number, key);
            bytes += Walk(snapshot.Range(key, []).Take(100));
        }
        return bytes;
    }

    public long Scan() => Walk(Store.List(""));

    public void Dispose() => Store.Dispose();

    private static long Walk(IEnumerable<LocalEntry> entries)
    {
        long bytes = 0;
        foreach (LocalEntry entry in entries)
            bytes += entry.Key.Length + entry.Value.Length;
        return bytes;
    }
}

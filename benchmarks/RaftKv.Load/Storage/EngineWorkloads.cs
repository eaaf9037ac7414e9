using System.Text;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Load.Storage;

/// <summary>A filled store, and the work of <see cref="EngineCosts"/> on it. A run returns the microseconds of CPU time for one operation.</summary>
internal sealed class EngineWorkloads : IDisposable
{
    private const int KeyCount = 200_000;
    private const int OperationsPerRun = 4096;
    private const int CommandsPerBatch = 64;
    private const long FirstLease = 0x1234_5678_9000;

    private static readonly byte[][] Keys = [.. Enumerable.Range(0, KeyCount).Select(number => Bytes($"/load/{number:D10}"))];

    private readonly string _path;
    private readonly IStorageDirectory _directory;
    private readonly MvccStore _store;
    private readonly byte[] _value = new byte[100];
    private readonly Random _random = new(1);
    private MvccReadTransaction? _openSnapshot;

    public EngineWorkloads(string path, long cacheBytes)
    {
        _path = path;
        _directory = OsDirectory.Open(Directory.CreateDirectory(path).FullName);
        _store = MvccStore.Open(_directory, new MvccOptions { CacheBytes = cacheBytes });
        Write(1, (batch, _) => batch.RaiseFormat(MvccStore.NewestFormat));
        Write(KeyCount, (batch, number) => batch.Put(Keys[number], _value));
        Sweep();
        _store.Checkpoint();
    }

    /// <summary>Writes the history of 64 locks that are acquired and released repeatedly.</summary>
    public void Locks() => CreateAndDelete(number => $"/locks/{number % CommandsPerBatch}/{FirstLease:x}", FirstLease);

    public void QueueItems() => CreateAndDelete(number => $"/queue/items/{_store.Revision + number:D19}-{FirstLease:x16}", lease: 0);

    public double Compact(Action writeHistory)
    {
        writeHistory();
        return Timing.CpuMicroseconds(Sweep) / OperationsPerRun;
    }

    /// <summary>The put and the deletion have a batch each. The first leaves of the keys and of the lease index are full.</summary>
    public Func<double> PutAndDelete(string prefix)
    {
        Write(OperationsPerRun, (batch, number) => batch.Put(Keys[KeyCount / 2 + number], _value, FirstLease));
        byte[][] keys = [.. Enumerable.Range(0, OperationsPerRun).Select(number => Bytes($"{prefix}{number:x12}"))];
        return Repeat(OperationsPerRun / 2, number =>
        {
            Write(1, (batch, _) => batch.Put(keys[number], _value, FirstLease));
            Write(1, (batch, _) => batch.DeleteRange(keys[number]));
        });
    }

    public Func<double> KeepLease()
    {
        Write(KeyCount, Put);
        return () => Timing.CpuMicroseconds(() => Write(OperationsPerRun, (batch, _) => Put(batch, _random.Next(KeyCount)))) / OperationsPerRun;

        void Put(MvccWriteTransaction batch, int number) => batch.Put(Keys[number], _value, FirstLease + number % 100);
    }

    public Func<double> ReadPast(int deletions, bool isDescending)
    {
        const int count = 10_010;
        byte[][] keys = [.. Enumerable.Range(0, count).Select(number => Bytes($"/queue/items/{number:D19}"))];
        for (int round = 0; round < deletions; round++)
        {
            Write(count, (batch, number) => batch.Put(keys[number], _value));
            Write(count - 10, (batch, number) => batch.DeleteRange(keys[number + number / 1000]));
        }
        Write(1, (batch, _) => batch.Put(Keys[0], _value));
        return Repeat(5, _ => Read(Bytes("/queue/"), Bytes("/queue0"), _store.Revision - 1, isDescending, expectedCount: 10));
    }

    public Func<double> Scan(bool isDescending) => Repeat(OperationsPerRun / 2, _ =>
    {
        int first = _random.Next(KeyCount - 100);
        Read(Keys[first], Keys[first + 100], revision: 0, isDescending, expectedCount: 100);
    });

    public Func<double> PutAfterSnapshots(bool keepsLast)
    {
        MvccReadTransaction[] snapshots = [.. Enumerable.Range(0, 4000).Select(_ => _store.BeginRead())];
        _openSnapshot = snapshots[^1];
        Array.ForEach(keepsLast ? snapshots[..^1] : snapshots, snapshot => snapshot.Dispose());
        return Repeat(OperationsPerRun / 2, _ => Write(1, (batch, _) => batch.Put(Keys[_random.Next(KeyCount)], _value)));
    }

    public Func<double> Insert() => () => Timing.CpuMicroseconds(() =>
    {
        Write(OperationsPerRun, (batch, _) => batch.Put(Bytes($"/load/{_random.Next(KeyCount):D10}/{batch.Revision}"), _value));
        _store.Checkpoint();
    }) / OperationsPerRun;

    public void Dispose()
    {
        _openSnapshot?.Dispose();
        _store.Dispose();
        _directory.Dispose();
        Directory.Delete(_path, recursive: true);
    }

    private static byte[] Bytes(string text) => Encoding.ASCII.GetBytes(text);

    private static Func<double> Repeat(int count, Action<int> operation) => () => Timing.CpuMicroseconds(() =>
    {
        for (int number = 0; number < count; number++)
            operation(number);
    }) / count;

    private void CreateAndDelete(Func<int, string> keyOf, long lease)
    {
        foreach (byte[][] keys in Enumerable.Range(0, OperationsPerRun).Select(keyOf).Select(Bytes).Chunk(CommandsPerBatch))
        {
            Write(keys.Length, (batch, number) => batch.Put(keys[number], lease == 0 ? _value : [], lease));
            Write(keys.Length, (batch, number) => batch.DeleteRange(keys[number]));
        }
    }

    private void Read(byte[] start, byte[] end, long revision, bool isDescending, int expectedCount)
    {
        using MvccReadTransaction snapshot = _store.BeginRead();
        RangeQuery query = new() { Key = start, RangeEnd = end, Revision = revision, Order = isDescending ? RangeOrder.Descending : default };
        int count = snapshot.Range(query).Items.Count;
        if (count != expectedCount)
            throw new InvalidOperationException($"The range has {count} keys instead of {expectedCount}.");
    }

    private void Sweep()
    {
        Write(1, (batch, _) => batch.Compact(batch.Revision));
        while (_store.CompactionPending)
            _store.Tidy();
    }

    private void Write(int commandCount, Action<MvccWriteTransaction, int> command)
    {
        for (int first = 0; first < commandCount; first += CommandsPerBatch)
        {
            using MvccWriteTransaction batch = _store.BeginWrite();
            for (int number = first; number < Math.Min(commandCount, first + CommandsPerBatch); number++)
            {
                batch.BeginCommand();
                command(batch, number);
            }
            batch.Commit(default);
        }
    }
}

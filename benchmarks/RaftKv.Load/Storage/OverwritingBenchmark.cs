using System.Diagnostics;
using RaftKv.Load.Storage.Peers;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Load.Storage;

/// <summary>
/// What a put over an existing key, chosen at random, has log and store write. Batches are as a hundred clients make them, the last hundred
/// thousand revisions are kept, and a checkpoint is made between two batches whenever one is due: so every run writes the same bytes.
/// </summary>
internal sealed class OverwritingBenchmark(string root, int keys, int puts, List<Figure> report)
{
    private const int BatchPuts = 100;
    private const int RevisionsKept = 100_000;
    private const int BatchesPerCompaction = 200;
    private const int KeysPerLoad = 1000;
    private const long Group = 1;
    private const long CacheBytes = 64L << 20;

    private readonly Workload _workload = new(keys, scattered: true);
    private readonly WalBatch _entries = new();
    private readonly byte[] _entry = new byte[Workload.EntryBytes];
    private long _index;
    private int _checkpoints;

    public void Run(double bytesMax)
    {
        string path = Path.Combine(root, "overwriting");
        using (var directory = new CountingDirectory(OsDirectory.Open(path)))
        using (var logDirectory = new CountingDirectory(OsDirectory.Open(Path.Combine(path, "wal"))))
        using (WriteAheadLog log = WriteAheadLog.Open(logDirectory, new WalOptions()))
        using (MvccStore store = MvccStore.Open(directory, new MvccOptions { CacheBytes = CacheBytes }))
        {
            Load(store);
            Measure(store, log, directory, logDirectory, bytesMax);
        }
        Directory.Delete(path, recursive: true);
    }

    private void Load(MvccStore store)
    {
        int[] numbers = _workload.Order(1);
        for (int at = 0; at < keys; at += KeysPerLoad)
        {
            Put(store, numbers.AsSpan(at, Math.Min(KeysPerLoad, keys - at)));
            CheckpointIfDue(store);
        }
        store.Checkpoint();
    }

    private void Measure(MvccStore store, WriteAheadLog log, CountingDirectory directory, CountingDirectory logDirectory, double bytesMax)
    {
        // One round goes first, until the history has its length and as many waiting versions go to their leaves as come.
        Overwrite(store, log, Math.Max(RevisionsKept * 2, keys), 2);
        _checkpoints = 0;
        long logBefore = logDirectory.BytesWritten;
        long before = directory.BytesWritten;
        TimeSpan processorBefore = Process.GetCurrentProcess().TotalProcessorTime;
        Overwrite(store, log, puts, 3);
        TimeSpan processor = Process.GetCurrentProcess().TotalProcessorTime - processorBefore;
        double logBytes = (logDirectory.BytesWritten - logBefore) / (double)puts;
        double storeBytes = (directory.BytesWritten - before) / (double)puts;
        double bytes = logBytes + storeBytes;
        string parts = $"log {Figure.Text(logBytes)}, store {Figure.Text(storeBytes)}; {_checkpoints} checkpoints, "
            + $"{Figure.Text(processor.TotalMicroseconds / puts)} us of CPU time each, file {Figure.Text(store.FileBytes / 1e6)} MB";
        report.Add(new Figure($"bytes written for a put over one of {keys:N0} keys, 64 MiB of cache ({parts})", bytes, "bytes")
        {
            Target = $"<= {Figure.Text(bytesMax)}",
            Passes = bytes <= bytesMax,
        });
    }

    private void Overwrite(MvccStore store, WriteAheadLog log, int count, ulong seed)
    {
        var random = new Random((int)seed);
        var numbers = new int[BatchPuts];
        for (int batch = 1; batch <= count / BatchPuts; batch++)
        {
            for (int i = 0; i < numbers.Length; i++)
                numbers[i] = random.Next(keys);
            Append(log, numbers);
            Put(store, numbers, compacts: batch % BatchesPerCompaction == 0);
            store.Tidy(BatchPuts);
            if (CheckpointIfDue(store))
                log.Release(Group, _index);
        }
    }

    private void Append(WriteAheadLog log, ReadOnlySpan<int> numbers)
    {
        _entries.Clear();
        foreach (int number in numbers)
        {
            _workload.Key(number, _entry.AsSpan(0, Workload.KeyBytes));
            _workload.Value(number).CopyTo(_entry.AsSpan(Workload.KeyBytes));
            _entries.AddEntry(Group, ++_index, 1, 0, _entry);
        }
        log.Append(_entries);
    }

    private void Put(MvccStore store, ReadOnlySpan<int> numbers, bool compacts = false)
    {
        Span<byte> key = stackalloc byte[Workload.KeyBytes];
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.RaiseFormat(MvccStore.NewestFormat);
        foreach (int number in numbers)
        {
            _workload.Key(number, key);
            batch.BeginCommand();
            batch.Put(key, _workload.Value(number + (int)(batch.Revision & 0xFF)));
        }
        if (compacts)
            batch.Compact(batch.Revision - RevisionsKept);
        batch.Commit(new StorePosition(1, _index));
    }

    private bool CheckpointIfDue(MvccStore store)
    {
        if (!store.CheckpointDue)
            return false;
        store.Checkpoint();
        _checkpoints++;
        return true;
    }
}

using System.Buffers.Binary;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Tests background page writes. The writer must not wait for them, and correctness must not depend on them.</summary>
public class BackgroundPageWriterTests
{
    private const int Keys = 3000;
    private const int KeysPerBatch = 100;
    private const int Batches = 60;

    // Only the test starts checkpoints, so it knows their content.
    private static readonly MvccOptions Options = new()
    {
        PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 400_000, WritesAhead = true, IdleBeforeShrinkMilliseconds = Timeout.Infinite,
    };

    [Fact]
    public void Batches_continue_while_a_background_write_is_stalled()
    {
        using var hangs = new ManualResetEventSlim();
        using var goesOn = new ManualResetEventSlim();
        var disk = new SimulatedDisk(new SplittableRandom(1));
        using var directory = new SlowDirectory(disk.Root, hangs, goesOn);
        // Use no reserve, because a reserve would make the file grow during the test.
        var options = new MvccOptions { PageSizeBytes = 1024, CacheBytes = 8 << 20, ReserveBytes = 0, WritesAhead = true };
        using MvccStore store = MvccStore.Open(directory, options);
        int batch = 0;
        try
        {
            while (!hangs.IsSet && batch < 200)
            {
                Put(store, ++batch);
                // The background thread may be slow to start, so wait until it has either stalled or finished its work.
                long begun = store.TreeStore.PageManager.Spiller.BatchesStarted;
                var waiter = new Thread(() => store.TreeStore.PageManager.Spiller.WaitForBatch(begun));
                waiter.Start();
                Assert.True(SpinWait.SpinUntil(() => hangs.IsSet || !waiter.IsAlive, TimeSpan.FromMinutes(2)));
            }
            for (int more = 0; more < 5; more++)
                Put(store, ++batch);
            Assert.True(hangs.IsSet);
        }
        finally
        {
            goesOn.Set();
        }
        AssertHolds(store, batch);
        store.Checkpoint();
        Assert.Empty(store.Check().Defects);
        AssertHolds(store, batch);
    }

    [Long]
    [Fact]
    public void After_a_crash_the_store_equals_the_last_or_the_running_checkpoint()
    {
        long operations = Run(long.MaxValue);
        Assert.True(operations > 100, $"only {operations} operations");
        for (long crashAt = 20; crashAt < operations; crashAt += operations / 16)
            Run(crashAt);
    }

    [Fact]
    public void Large_values_are_written_back_in_parts_and_never_during_a_flush()
    {
        using var hangs = new ManualResetEventSlim();
        using var goesOn = new ManualResetEventSlim(initialState: true);
        using var directory = new SlowDirectory(new SimulatedDisk(new SplittableRandom(1)).Root, hangs, goesOn);
        var options = new MvccOptions { ReserveBytes = 0, WritesAhead = true, IdleBeforeShrinkMilliseconds = Timeout.Infinite };
        using MvccStore store = MvccStore.Open(directory, options);
        int number = 0;

        PutValues(256);
        (long Offset, long Length)[] pieces = [.. directory.WrittenBack];
        Assert.Equal(3, pieces.Length);
        Assert.All(pieces, piece => Assert.InRange(piece.Length, 256 << 10, 300 << 10));

        directory.Flushing = () =>
        {
            int before = directory.WrittenBack.Count;
            PutValues(128);
            Assert.Equal(before, directory.WrittenBack.Count);
        };
        store.Checkpoint();
        Assert.Equal(512, number);
        Assert.Empty(store.Check().Defects);

        void PutValues(int count)
        {
            for (int put = 0; put < count; put++)
            {
                using (MvccWriteTransaction batch = store.BeginWrite())
                {
                    batch.Put(Key(++number), new byte[4096]);
                    batch.Commit(new StorePosition(1, number));
                }
                store.TreeStore.PageManager.Spiller.WaitForWrites();
            }
        }
    }

    // Returns the number of disk operations in the run.
    private static long Run(long crashAt)
    {
        var disk = new SimulatedDisk(new SplittableRandom((ulong)crashAt));
        long last = 0;
        disk.Faults = operation => (last = Math.Max(last, operation.Number)) == crashAt ? DiskFault.Crash : DiskFault.None;
        int durable = 0;
        int underWay = 0;
        try
        {
            using MvccStore store = MvccStore.OpenUnguarded(disk.Root, Options);
            for (int batch = 1; batch <= Batches; batch++)
            {
                Put(store, batch);
                store.Tidy(200);
                if (!store.CheckpointDue)
                    continue;
                underWay = batch;
                store.Checkpoint();
                durable = batch;
            }
            AssertHolds(store, Batches);
        }
        catch (StorageException) when (disk.IsOff)
        {
            // The checks below verify what survived the crash.
        }
        disk.Faults = null;
        disk.Crash();
        using MvccStore again = MvccStore.Open(disk.Root, Options);
        Assert.Contains((int)again.Applied.Index, new[] { durable, underWay });
        Assert.Empty(again.Check().Defects);
        AssertHolds(again, (int)again.Applied.Index);
        return last;
    }

    private static void Put(MvccStore store, int number)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.RaiseFormat(MvccStore.NewestFormat);
        foreach (int key in KeysOf(number))
            batch.Put(Key(key), Value(key, number));
        if (number > 10)
            batch.Compact(batch.Revision - 10);
        batch.Commit(new StorePosition(1, number));
    }

    private static void AssertHolds(MvccStore store, int batches)
    {
        var newest = new Dictionary<int, int>();
        for (int number = 1; number <= batches; number++)
        {
            foreach (int key in KeysOf(number))
                newest[key] = number;
        }
        using MvccReadTransaction view = store.BeginRead();
        Assert.Equal(newest.Count, view.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1], CountOnly = true }).Count);
        foreach ((int key, int number) in newest)
            Assert.True(view.Get(Key(key))!.Value.Span.SequenceEqual(Value(key, number)), $"key {key} of batch {number}");
    }

    private static List<int> KeysOf(int batch)
    {
        var random = new SplittableRandom((ulong)batch);
        return [.. Enumerable.Range(0, KeysPerBatch).Select(_ => random.Next(Keys)).Distinct()];
    }

    private static byte[] Key(int number)
    {
        var key = new byte[4];
        BinaryPrimitives.WriteInt32BigEndian(key, 1 + number);
        return key;
    }

    private static byte[] Value(int key, int batch)
    {
        var value = new byte[50 + key % 100];     // small enough to be inline, because the writer writes large values itself
        value.AsSpan().Fill((byte)batch);
        return value;
    }

    // Blocks page writes from background threads until the test releases them.
    private sealed class SlowDirectory(IStorageDirectory inner, ManualResetEventSlim hangs, ManualResetEventSlim goesOn) : IStorageDirectory
    {
        private readonly Thread _opener = Thread.CurrentThread;

        public List<(long Offset, long Length)> WrittenBack { get; } = [];

        public Action? Flushing { get; set; }

        public string Path => inner.Path;

        public IReadOnlyList<string> List() => inner.List();

        public bool Exists(string name) => inner.Exists(name);

        public IStorageFile Create(string name) => new SlowFile(this, inner.Create(name));

        public IStorageFile Open(string name) => new SlowFile(this, inner.Open(name));

        public void Rename(string from, string to) => inner.Rename(from, to);

        public void Delete(string name) => inner.Delete(name);

        public IStorageDirectory OpenDirectory(string name) => inner.OpenDirectory(name);

        public void Flush() => inner.Flush();

        public IDisposable Lock() => inner.Lock();

        public void Dispose() => inner.Dispose();

        private void WaitForPermission()
        {
            if (Thread.CurrentThread == _opener)
                return;
            hangs.Set();
            goesOn.Wait();
        }

        private sealed class SlowFile(SlowDirectory owner, IStorageFile file) : IStorageFile
        {
            public string Name => file.Name;

            public long Length => file.Length;

            public void ReadExactly(long offset, Span<byte> destination) => file.ReadExactly(offset, destination);

            public void Write(long offset, ReadOnlySpan<byte> source)
            {
                owner.WaitForPermission();
                file.Write(offset, source);
            }

            public void SetLength(long length) => file.SetLength(length);

            public void BeginWriteBack(long offset, long length) => owner.WrittenBack.Add((offset, length));

            public void Flush()
            {
                owner.Flushing?.Invoke();
                file.Flush();
            }

            public void Dispose() => file.Dispose();
        }
    }
}

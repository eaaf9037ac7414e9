using System.Buffers.Binary;
using System.Collections.Concurrent;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Source: <see cref="MvccOptions.CacheBytes"/>. Together, the running reads need more pages than the cache has.</summary>
public sealed class ManyReadersTests
{
    private const int Keys = 20_000;
    private const int KeysPerRead = 20;
    private const int CacheBytes = 1 << 20;

    [Long, Slow]
    [Theory, InlineData(96, false), InlineData(300, false), InlineData(300, true)]
    public void Reads_and_a_writer_wait_for_a_small_cache_instead_of_failing(int threadCount, bool usesCursors)
    {
        using MvccStore store = MvccStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, new MvccOptions { CacheBytes = CacheBytes });
        long position = 0;
        Write(Enumerable.Range(0, Keys));
        long pastRevision = Write([0]);
        Write(Enumerable.Range(0, Keys).Select(static number => number * 7919 % Keys));
        store.Checkpoint();
        ConcurrentQueue<Exception> failures = new();
        using Barrier start = new(threadCount + 1);
        Thread[] readers = [.. Enumerable.Range(0, threadCount).Select(seed => new Thread(() => Run(new SplittableRandom((ulong)seed))))];

        Array.ForEach(readers, static reader => reader.Start());
        start.SignalAndWait();
        for (SplittableRandom random = new(1); Array.Exists(readers, static reader => reader.IsAlive);)
            Write(Enumerable.Range(0, 10).Select(_ => random.Next(Keys)));

        Assert.True(failures.IsEmpty, $"{failures.Count} reads failed: {failures.FirstOrDefault()}");
        Assert.InRange(store.MemoryBytes, 0, 320 * 4096);
        Assert.Empty(store.Check().Defects);

        void Run(SplittableRandom random)
        {
            start.SignalAndWait();
            for (int read = 0; read < 3000 / threadCount; read++)
            {
                if (Record.Exception(() => Read(random.Next(Keys - KeysPerRead))) is { } failure)
                    failures.Enqueue(failure);
            }
        }

        void Read(int first)
        {
            using MvccReadTransaction view = store.BeginRead();
            if (!usesCursors)
            {
                RangeResult range = view.Range(new RangeQuery { Key = Key(first), RangeEnd = Key(first + KeysPerRead), Revision = pastRevision });
                Assert.Equal(KeysPerRead, range.Count);
                return;
            }
            MvccCursor cursor = view.Cursor();
            for (int step = 0; step < 5; step++)
            {
                byte[] key = Key((first + (step * 997)) % Keys);
                Assert.True(cursor.SeekAtLeast(key));
                ReadOnlySpan<byte> value = cursor.Value;
                Thread.Yield();
                Assert.True(value.StartsWith(key));
            }
        }

        long Write(IEnumerable<int> numbers)
        {
            using MvccWriteTransaction batch = store.BeginWrite();
            foreach (int number in numbers)
            {
                batch.BeginCommand();
                batch.Put(Key(number), [.. Key(number), .. new byte[200]]);
            }
            long revision = batch.Revision;
            batch.Commit(new StorePosition(1, ++position));
            if (store.CheckpointDue)
                store.Checkpoint();
            return revision;
        }
    }

    private static byte[] Key(int number)
    {
        byte[] key = new byte[8];
        BinaryPrimitives.WriteInt64BigEndian(key, number);
        return key;
    }
}

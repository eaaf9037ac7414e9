using System.Buffers.Binary;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>A store that is written, compacted and maintained as a busy member does it, with a model of its keys.</summary>
internal sealed class WorkloadStore : IDisposable
{
    public const int PageBytes = 1024;
    public const int KeyBytes = 8;
    public const int ChangesPerBatch = 50;
    public const int RevisionsKept = 200;

    /// <summary>The smallest cache that works: 320 pages. The public minimum is larger.</summary>
    public const int SmallestCacheBytes = 320 * PageBytes;

    private readonly IStorageDirectory _directory;
    private readonly MvccOptions _options;
    private readonly Dictionary<long, (long Revision, int Length)> _model = [];
    private readonly byte[] _value = new byte[1 << 20];

    public WorkloadStore(IStorageDirectory directory, MvccOptions? options = null)
    {
        (_directory, _options) = (directory, options ?? DefaultOptions);
        MvccStore.Open(directory, new MvccOptions { PageSizeBytes = _options.PageSizeBytes, ReserveBytes = 0 }).Dispose();
        Store = MvccStore.OpenExisting(directory, MvccStore.FileName, _options);
        new Raft.SplittableRandom(1).NextBytes(_value);
        using MvccWriteTransaction batch = Store.BeginWrite();
        batch.RaiseFormat(MvccStore.NewestFormat);
        batch.Commit(default);
    }

    public static MvccOptions DefaultOptions { get; } =
        new() { PageSizeBytes = PageBytes, CacheBytes = SmallestCacheBytes, CheckpointBytes = 256 << 10, ReserveBytes = 64 << 10 };

    public MvccStore Store { get; private set; }

    public TreeRoot[] Trees => Store.TreeStore.CurrentState.Trees;

    public long BufferedVersionCount => Trees[MvccTreeId.BufferedVersions].EntryCount;

    public int KeyCount => _model.Count;

    public long ValueBytes => _model.Values.Sum(version => (long)version.Length);

    public static byte[] Key(long number)
    {
        byte[] key = new byte[KeyBytes];
        BinaryPrimitives.WriteInt64BigEndian(key, number);
        return key;
    }

    /// <summary>Applies changes in batches, with one step of maintenance after each. A negative length deletes the key.</summary>
    public void Write(IEnumerable<(long Key, int Length)> changes, bool tidies = true)
    {
        foreach ((long Key, int Length)[] batch in changes.Chunk(ChangesPerBatch))
        {
            WriteBatch(batch);
            if (tidies)
                Store.Tidy(ChangesPerBatch);
            else
                Store.CompactStep(ChangesPerBatch);
            if (Store.CheckpointDue)
                Store.Checkpoint();
        }
    }

    public void WriteBatch(IEnumerable<(long Key, int Length)> changes)
    {
        using MvccWriteTransaction batch = Store.BeginWrite();
        foreach ((long key, int length) in changes)
        {
            batch.BeginCommand();
            if (length < 0)
                Assert.Equal(_model.Remove(key) ? 1 : 0, batch.DeleteRange(Key(key)));
            else
                _model[key] = (batch.Put(Key(key), ValueAt(batch.Revision + 1, length)), length);
        }
        batch.Compact(batch.Revision - RevisionsKept);
        batch.Commit(default);
    }

    /// <summary>Runs maintenance until none is left, as an idle member does. On a full disk it frees space with a checkpoint.</summary>
    public void Idle()
    {
        for (int step = 0; Store.TidyDue || Store.CheckpointDue; step++)
        {
            Assert.True(step < 100_000, "Maintenance does not end.");
            Exception? failure = Record.Exception(() => Store.Tidy());
            if (failure is not null)
                Assert.IsType<StorageFullException>(failure);
            if (failure is not null || Store.CheckpointDue)
                Store.Checkpoint();
        }
    }

    public void Restart()
    {
        Store.Checkpoint();
        Store.Dispose();
        Store = MvccStore.OpenExisting(_directory, MvccStore.FileName, _options);
    }

    public void AssertMatchesModel()
    {
        using (MvccReadTransaction view = Store.BeginRead())
        {
            IReadOnlyList<KeyValue> pairs = view.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1] }).Items;
            Assert.Equal(_model.Count, pairs.Count);
            foreach (KeyValue pair in pairs)
            {
                (long revision, int length) = _model[BinaryPrimitives.ReadInt64BigEndian(pair.Key.Span)];
                Assert.True(pair.ModRevision == revision && pair.Value.Span.SequenceEqual(ValueAt(revision, length)));
            }
        }
        Assert.Empty(Store.Check().Defects);
    }

    public void Dispose() => Store.Dispose();

    private ReadOnlySpan<byte> ValueAt(long revision, int length) => _value.AsSpan((int)(revision % 1000), length);
}

using RaftKv.Storage.Mvcc;

namespace RaftKv.Load.Storage.Peers;

/// <summary>The bare engine, for measurements of its own calls: one revision for each put, history kept.</summary>
internal sealed class MvccPeer(string directory, long cacheBytes = LoggedPeer.CacheBytes) : LoggedPeer(directory)
{
    private MvccStore? _store;

    public MvccStore Store => _store ??= MvccStore.Open(Directory, new MvccOptions { CacheBytes = cacheBytes, WritesAhead = true });

    protected override bool CheckpointDue => Store.CheckpointDue;

    protected override bool ShrinkDue => Store.TidyDue;

    public override long FileBytes() => Store.FileBytes;

    protected override View BeginRead()
    {
        MvccReadTransaction view = Store.BeginRead();
        MvccCursor cursor = view.Cursor();
        return new View(view, view.TryGetValue, (from, countMax) => Walk(cursor, from, countMax));
    }

    protected override Batch BeginWrite()
    {
        MvccWriteTransaction batch = Store.BeginWrite();
        batch.RaiseFormat(MvccStore.NewestFormat);
        return new Batch(batch, (key, value) => Put(batch, key, value), index => batch.Commit(new StorePosition(1, index)));
    }

    protected override void Checkpoint() => Store.Checkpoint();

    protected override bool ShrinkStep() => Store.Tidy(256);

    protected override void CloseStore() => _store?.Dispose();

    private static void Put(MvccWriteTransaction batch, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        batch.BeginCommand();
        batch.Put(key, value);
    }

    private static long Walk(MvccCursor cursor, ReadOnlySpan<byte> from, int countMax)
    {
        bool found = cursor.SeekAtLeast(from);
        long bytes = 0;
        for (int i = 0; i < countMax && found; i++)
        {
            ReadOnlySpan<byte> value = cursor.Value;
            bytes += ScannedEntry.Copy(cursor.Key, value);
            found = cursor.MoveNext();
        }
        return bytes;
    }
}

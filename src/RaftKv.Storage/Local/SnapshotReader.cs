using RaftKv.Storage.Mvcc;

namespace RaftKv.Storage.Local;

/// <summary>
/// Reads one revision through a read transaction. A lock serializes all calls, because the transaction reads native memory and must not be used
/// concurrently with another read or with its disposal.
/// </summary>
internal sealed class SnapshotReader(MvccReadTransaction transaction, long revision, Action<SnapshotReader> onDisposed) : IDisposable
{
    // A range is copied in small chunks, so that the caller's loop body runs without the lock, and a loop that stops early has read little extra.
    private const int ChunkEntriesMax = 16;
    private const int ChunkBytesMax = 64 << 10;

    private readonly Lock _lock = new();
    private bool _isDisposed;

    public long Revision => revision;

    public LocalEntry? Get(ReadOnlySpan<byte> key)
    {
        using (Uninterruptible.Enter(_lock))
        {
            VersionReader reader = Pin();
            try
            {
                return TryFind(reader, key, out VersionRecord record) ? LocalEntry.Copy(reader, key, record) : null;
            }
            finally
            {
                reader.PageReader.Unpin();
            }
        }
    }

    public bool TryGetValue(ReadOnlySpan<byte> key, Span<byte> destination, out int length)
    {
        using (Uninterruptible.Enter(_lock))
        {
            VersionReader reader = Pin();
            try
            {
                bool exists = TryFind(reader, key, out VersionRecord record);
                length = exists ? (int)record.ValueLength : 0;
                if (length > destination.Length)
                    throw new ArgumentException($"The value has {length} bytes, but the buffer has only {destination.Length}.", nameof(destination));
                if (exists)
                    record.CopyValue(reader.PageReader, reader.Trees, destination);
                return exists;
            }
            finally
            {
                reader.PageReader.Unpin();
            }
        }
    }

    public long Count(KeyInterval interval)
    {
        using (Uninterruptible.Enter(_lock))
        {
            VersionReader reader = Pin();
            try
            {
                return RangeKeyCounter.CountAtRevision(reader, interval, revision);
            }
            finally
            {
                reader.PageReader.Unpin();
            }
        }
    }

    /// <summary>Enumerates a range, and keeps the owner alive meanwhile, because the owner's finalizer disposes this reader.</summary>
    public IEnumerable<LocalEntry> Scan(KeyInterval interval, bool isDescending, object owner)
    {
        RangeAtRevisionCursor? cursor = null;
        List<LocalEntry> chunk = new(ChunkEntriesMax);
        for (bool hasMore = true; hasMore; chunk.Clear())
        {
            hasMore = ReadChunk(ref cursor, interval, isDescending, chunk);
            foreach (LocalEntry entry in chunk)
            {
                ThrowIfDisposed();
                yield return entry;
            }
        }
        GC.KeepAlive(owner);
    }

    public void ThrowIfDisposed()
    {
        if (Volatile.Read(ref _isDisposed))
            throw new ObjectDisposedException(nameof(LocalSnapshot), "The snapshot or its store has been disposed.");
    }

    public void Dispose()
    {
        using (Uninterruptible.Enter(_lock))
        {
            _isDisposed = true;
            transaction.Dispose();
        }
        onDisposed(this);
    }

    private bool ReadChunk(ref RangeAtRevisionCursor? cursor, KeyInterval interval, bool isDescending, List<LocalEntry> chunk)
    {
        using (Uninterruptible.Enter(_lock))
        {
            VersionReader reader = Pin();
            try
            {
                cursor ??= new RangeAtRevisionCursor(reader, interval, revision, isDescending);
                for (int bytes = 0; chunk.Count < ChunkEntriesMax && bytes < ChunkBytesMax; bytes += chunk[^1].Value.Length)
                {
                    if (!cursor.MoveNext())
                        return false;
                    chunk.Add(LocalEntry.Copy(reader, cursor.Key, cursor.Record));
                }
                return true;
            }
            finally
            {
                reader.PageReader.Unpin();
            }
        }
    }

    private bool TryFind(VersionReader reader, ReadOnlySpan<byte> key, out VersionRecord record)
    {
        LocalKeys.Validate(key);
        return revision == reader.Revision
            ? reader.TryGetNewest(key, out record)
            : new PastVersionFinder(reader).TryFindAtOrBefore(key, (revision, int.MaxValue), out record) && !record.IsDeletion;
    }

    private VersionReader Pin()
    {
        ThrowIfDisposed();
        VersionReader reader = transaction.VersionReader;
        reader.PageReader.Pin();
        return reader;
    }
}

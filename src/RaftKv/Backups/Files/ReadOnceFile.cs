namespace RaftKv.Backups;

/// <summary>A file that is read once, in order. What has been read is evicted, so that a backup does not push the store out of the cache.</summary>
internal sealed class ReadOnceFile(string path) : FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read | FileShare.Delete)
{
    private const int EvictedBytes = 8 << 20;

    private long _evictedEnd;

    // FileStream passes its reads into spans on to this method if it has been derived from.
    public override int Read(byte[] buffer, int offset, int count)
    {
        int read = base.Read(buffer, offset, count);
        for (; Position - _evictedEnd >= EvictedBytes; _evictedEnd += EvictedBytes)
            FileCache.Evict(SafeFileHandle, _evictedEnd, EvictedBytes);
        return read;
    }
}

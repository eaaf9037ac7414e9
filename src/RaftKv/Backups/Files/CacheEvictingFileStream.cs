namespace RaftKv.Backups;

/// <summary>
/// A file that is read once, sequentially. Data is evicted from the OS cache after it is read, so that a backup does not displace the store.
/// </summary>
internal sealed class CacheEvictingFileStream(string path) : FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read | FileShare.Delete)
{
    private const int EvictionStepBytes = 8 << 20;

    private long _evictedEndOffset;

    // In a derived class, FileStream routes Read(Span) to this overload too.
    public override int Read(byte[] buffer, int offset, int count)
    {
        int bytesRead = base.Read(buffer, offset, count);
        for (; Position - _evictedEndOffset >= EvictionStepBytes; _evictedEndOffset += EvictionStepBytes)
            OsFileCacheEvictor.Evict(SafeFileHandle, _evictedEndOffset, EvictionStepBytes);
        return bytesRead;
    }
}

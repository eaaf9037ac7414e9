using RaftKv.Storage.Disk;

namespace RaftKv.Backups;

/// <summary>
/// A directory for files that are never read after a crash. It skips all flushes, so a file that is deleted soon may never reach the disk.
/// </summary>
internal sealed class NonFlushingDirectory(IStorageDirectory inner) : IStorageDirectory
{
    public string Path => inner.Path;

    public long? MeasureFreeBytes() => inner.MeasureFreeBytes();

    public IReadOnlyList<string> List() => inner.List();

    public bool Exists(string name) => inner.Exists(name);

    public IStorageFile Create(string name) => new NonFlushingFile(inner.Create(name));

    public IStorageFile Open(string name) => new NonFlushingFile(inner.Open(name));

    public void Rename(string from, string to) => inner.Rename(from, to);

    public void Delete(string name) => inner.Delete(name);

    public IStorageDirectory OpenDirectory(string name) => new NonFlushingDirectory(inner.OpenDirectory(name));

    public void Flush()
    {
    }

    public IDisposable Lock() => inner.Lock();

    public void Dispose() => inner.Dispose();

    private sealed class NonFlushingFile(IStorageFile inner) : IStorageFile
    {
        public string Name => inner.Name;

        public long Length => inner.Length;

        public void ReadExactly(long offset, Span<byte> destination) => inner.ReadExactly(offset, destination);

        public void Write(long offset, ReadOnlySpan<byte> source) => inner.Write(offset, source);

        public void SetLength(long length) => inner.SetLength(length);

        public void Flush()
        {
        }

        public void Dispose() => inner.Dispose();
    }
}

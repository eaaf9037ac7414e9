using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Tests.Wal;

/// <summary>A directory that accepts every write, but reports an exceeded quota at the flush for files created after the quota was reached.</summary>
internal sealed class LateQuotaDirectory(IStorageDirectory inner) : IStorageDirectory
{
    public bool IsExceeded { get; set; }

    public string Path => inner.Path;

    public IReadOnlyList<string> List() => inner.List();

    public bool Exists(string name) => inner.Exists(name);

    public IStorageFile Create(string name) => IsExceeded ? new ExceedingFile(inner.Create(name)) : inner.Create(name);

    public IStorageFile Open(string name) => inner.Open(name);

    public void Rename(string from, string to) => inner.Rename(from, to);

    public void Delete(string name) => inner.Delete(name);

    public IStorageDirectory OpenDirectory(string name) => inner.OpenDirectory(name);

    public void Flush() => inner.Flush();

    public IDisposable Lock() => inner.Lock();

    public void Dispose() => inner.Dispose();

    private sealed class ExceedingFile(IStorageFile file) : IStorageFile
    {
        public string Name => file.Name;

        public long Length => file.Length;

        public void ReadExactly(long offset, Span<byte> destination) => file.ReadExactly(offset, destination);

        public void Write(long offset, ReadOnlySpan<byte> source) => file.Write(offset, source);

        public void SetLength(long length) => file.SetLength(length);

        public void Flush() => throw new StorageFailedException("The flush failed.", new StorageFullException("The quota is exceeded."));

        public void Dispose() => file.Dispose();
    }
}

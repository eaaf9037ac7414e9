using RaftKv.Storage.Disk;

namespace RaftKv.Cli.Tests.Doctor;

/// <summary>A directory on a disk that does something else before each flush of a file.</summary>
internal sealed class SlowDirectory(IStorageDirectory inner, Action beforeFlush) : IStorageDirectory
{
    public string Path => inner.Path;

    public IReadOnlyList<string> List() => inner.List();

    public bool Exists(string name) => inner.Exists(name);

    public IStorageFile Create(string name) => new SlowFile(inner.Create(name), beforeFlush);

    public IStorageFile Open(string name) => new SlowFile(inner.Open(name), beforeFlush);

    public void Rename(string from, string to) => inner.Rename(from, to);

    public void Delete(string name) => inner.Delete(name);

    public IStorageDirectory OpenDirectory(string name) => new SlowDirectory(inner.OpenDirectory(name), beforeFlush);

    public void Flush() => inner.Flush();

    public IDisposable Lock() => inner.Lock();

    public void Dispose() => inner.Dispose();

    private sealed class SlowFile(IStorageFile file, Action beforeFlush) : IStorageFile
    {
        public string Name => file.Name;

        public long Length => file.Length;

        public void ReadExactly(long offset, Span<byte> destination) => file.ReadExactly(offset, destination);

        public void Write(long offset, ReadOnlySpan<byte> source) => file.Write(offset, source);

        public void SetLength(long length) => file.SetLength(length);

        public void Flush()
        {
            beforeFlush();
            file.Flush();
        }

        public void Dispose() => file.Dispose();
    }
}

using RaftKv.Storage.Disk;

namespace RaftKv.Load.Storage;

/// <summary>A directory that counts the bytes its files are given to write: what a program writes, whatever caches lie below.</summary>
internal sealed class CountingDirectory(IStorageDirectory inner) : IStorageDirectory
{
    private long _written;

    /// <summary>Bytes written to the files of this directory, not of those opened in it.</summary>
    public long BytesWritten => Volatile.Read(ref _written);

    public string Path => inner.Path;

    public IReadOnlyList<string> List() => inner.List();

    public bool Exists(string name) => inner.Exists(name);

    public IStorageFile Create(string name) => new CountingFile(this, inner.Create(name));

    public IStorageFile Open(string name) => new CountingFile(this, inner.Open(name));

    public void Rename(string from, string to) => inner.Rename(from, to);

    public void Delete(string name) => inner.Delete(name);

    public IStorageDirectory OpenDirectory(string name) => inner.OpenDirectory(name);

    public void Flush() => inner.Flush();

    public IDisposable Lock() => inner.Lock();

    public void Dispose() => inner.Dispose();

    private sealed class CountingFile(CountingDirectory owner, IStorageFile file) : IStorageFile
    {
        public string Name => file.Name;

        public long Length => file.Length;

        public long WrittenEnd => file.WrittenEnd;

        public void ReadExactly(long offset, Span<byte> destination) => file.ReadExactly(offset, destination);

        public void Write(long offset, ReadOnlySpan<byte> source)
        {
            Interlocked.Add(ref owner._written, source.Length);
            file.Write(offset, source);
        }

        public void SetLength(long length) => file.SetLength(length);

        public void BeginWriteBack(long offset, long length) => file.BeginWriteBack(offset, length);

        public void Flush() => file.Flush();

        public void Dispose() => file.Dispose();
    }
}

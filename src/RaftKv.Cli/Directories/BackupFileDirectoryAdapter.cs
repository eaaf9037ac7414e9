using Microsoft.Win32.SafeHandles;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Cli.Directories;

/// <summary>Presents a store's backup, which is a dump or a copy of the store's file, as a read-only directory with that file.</summary>
/// <param name="path">The backup.</param>
/// <param name="extractedPath">The file to read instead, if the backup has an <see cref="ExtractedBackupFile"/>.</param>
internal sealed class BackupFileDirectoryAdapter(string path, string? extractedPath = null) : IStorageDirectory
{
    // The offsets of the two meta pages. A backup may contain only one of them.
    private static readonly int[] MetaPageOffsets = [0, 4096];

    public string Path => path;

    /// <summary>Whether a file has the magic number of a store's backup. An etcd snapshot does not.</summary>
    public static bool IsStoreBackup(string path)
    {
        if (!PathProbe.FileExists(path))
            return false;
        using SafeFileHandle file = File.OpenHandle(path);
        byte[] magic = new byte[8];
        return MetaPageOffsets.Any(offset => RandomAccess.Read(file, magic, offset) == magic.Length
            && (magic.AsSpan().SequenceEqual("RFKVSTR1"u8) || (offset == 0 && DumpHeader.Magic.SequenceEqual(magic))));
    }

    public IReadOnlyList<string> List() => [MvccStore.FileName];

    public bool Exists(string name) => name == MvccStore.FileName;

    public IStorageFile Open(string name) => new ReadOnlyFile(path, File.OpenHandle(extractedPath ?? path));

    public IStorageFile Create(string name) => throw ReadOnlyError(path);

    public void Rename(string from, string to) => throw ReadOnlyError(path);

    public void Delete(string name) => throw ReadOnlyError(path);

    public IStorageDirectory OpenDirectory(string name) => throw ReadOnlyError(path);

    public void Flush() => throw ReadOnlyError(path);

    public IDisposable Lock() => throw ReadOnlyError(path);

    public void Dispose()
    {
    }

    private static StorageIoException ReadOnlyError(string path) => new($"{path} is a backup, which is read-only.");

    private sealed class ReadOnlyFile(string path, SafeFileHandle handle) : IStorageFile
    {
        public string Name => path;

        public long Length { get; } = RandomAccess.GetLength(handle);

        public void ReadExactly(long offset, Span<byte> destination)
        {
            for (int bytesRead; !destination.IsEmpty; offset += bytesRead, destination = destination[bytesRead..])
            {
                bytesRead = RandomAccess.Read(handle, destination, offset);
                if (bytesRead == 0)
                    throw new StorageCorruptException(path, offset, "the file ends unexpectedly, so the backup is incomplete");
            }
        }

        public void Write(long offset, ReadOnlySpan<byte> source) => throw ReadOnlyError(path);

        public void SetLength(long length) => throw ReadOnlyError(path);

        public void Flush() => throw ReadOnlyError(path);

        public void Dispose() => handle.Dispose();
    }
}

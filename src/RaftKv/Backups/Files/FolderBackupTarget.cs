using RaftKv.Storage.Disk;

namespace RaftKv.Backups;

/// <summary>A backup target in a folder that only its owner can access. All methods complete synchronously.</summary>
internal sealed class FolderBackupTarget(string folder) : IBackupTarget
{
    /// <summary>The suffix of a file that is still being written.</summary>
    public const string PartialSuffix = ".partial";

    private const int CopyBufferBytes = 256 * 1024;

    // Flush in small steps, because one large flush would delay log flushes on the same disk. Only Linux can start write-back without a flush.
    private static readonly long FlushIntervalBytes = OperatingSystem.IsLinux() ? 512 << 10 : 4 << 20;

    private readonly string _folder = Path.GetFullPath(folder);

    public bool Exists => Directory.Exists(_folder);

    /// <summary>Creates the folder. A write never does, because that would hide a share that is not mounted.</summary>
    public void Create() => OwnerOnlyFiles.CreateDirectory(_folder);

    public Task WriteAsync(string name, Stream content, CancellationToken cancellationToken)
    {
        string path = Path.Combine(_folder, name);
        try
        {
            OwnerOnlyFiles.Create(path + PartialSuffix).Dispose();
            using (IStorageDirectory directory = OsDirectory.Open(_folder))
            using (IStorageFile file = directory.Open(name + PartialSuffix))
                CopyAndFlush(content, file);
            OwnerOnlyFiles.MoveDurably(path + PartialSuffix, path);
        }
        finally
        {
            RetryingFileOperations.Delete(path + PartialSuffix);
        }
        return Task.CompletedTask;
    }

    public Task<Stream> OpenAsync(string name, CancellationToken cancellationToken)
    {
        try
        {
            return Task.FromResult<Stream>(new CacheEvictingFileStream(Path.Combine(_folder, name)));
        }
        catch (DirectoryNotFoundException missingFolderError)
        {
            throw new FileNotFoundException(missingFolderError.Message, name, missingFolderError);
        }
    }

    // Only a missing folder counts as empty. An empty list can end the backup chain, so any other error must fail the call.
    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
    {
        if (File.Exists(_folder))
            throw new IOException($"{_folder} is a file, but backups need a folder.");
        try
        {
            return Task.FromResult<IReadOnlyList<string>>([.. Directory.EnumerateFiles(_folder).Select(static path => Path.GetFileName(path))]);
        }
        catch (DirectoryNotFoundException)
        {
            return Task.FromResult<IReadOnlyList<string>>([]);
        }
    }

    public Task DeleteAsync(string name, CancellationToken cancellationToken)
    {
        RetryingFileOperations.Delete(Path.Combine(_folder, name));
        return Task.CompletedTask;
    }

    public override string ToString() => _folder;

    private static void CopyAndFlush(Stream content, IStorageFile file)
    {
        byte[] copyBuffer = new byte[CopyBufferBytes];
        (long flushedOffset, long evictedOffset) = (0, 0);
        // Full buffers keep the writes aligned, which halves their cost in the page cache.
        while (content.ReadAtLeast(copyBuffer, copyBuffer.Length, throwOnEndOfStream: false) is > 0 and var bytesRead)
        {
            file.Write(file.Length, copyBuffer.AsSpan(0, bytesRead));
            if (file.Length - flushedOffset < FlushIntervalBytes)
                continue;
            if (OperatingSystem.IsLinux())
                file.BeginWriteBack(flushedOffset, file.Length - flushedOffset);
            else
                file.Flush();
            // Evict the previous range, which is on disk by now. That frees the page cache for the store, and makes verification read from the disk.
            file.Evict(evictedOffset, flushedOffset - evictedOffset);
            (evictedOffset, flushedOffset) = (flushedOffset, file.Length);
        }
        file.Flush();
    }
}

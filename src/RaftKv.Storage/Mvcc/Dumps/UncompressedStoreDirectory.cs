using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Mvcc;

/// <summary>Gives read-only tools a directory with a store's file. If they were given a dump, its store is written to a temporary folder.</summary>
internal sealed class UncompressedStoreDirectory : IDisposable
{
    private readonly DirectoryInfo? _temporaryFolder;

    private UncompressedStoreDirectory(IStorageDirectory storeDirectory, DirectoryInfo? temporaryFolder) =>
        (StoreDirectory, _temporaryFolder) = (storeDirectory, temporaryFolder);

    public IStorageDirectory StoreDirectory { get; }

    /// <param name="directory">The directory whose <c>store.db</c> is a store or a dump. It is not changed.</param>
    /// <param name="onDamage">See <see cref="DumpFileConverter.ConvertToStore"/>.</param>
    public static UncompressedStoreDirectory Open(IStorageDirectory directory, Action<StorageCorruptException, int>? onDamage)
    {
        if (!DumpFileConverter.IsDump(directory, MvccStore.FileName))
            return new UncompressedStoreDirectory(directory, null);
        DirectoryInfo temporaryFolder = CreateTemporaryFolder();
        UncompressedStoreDirectory uncompressedDirectory = new(OsDirectory.Open(temporaryFolder.FullName), temporaryFolder);
        try
        {
            using IStorageFile dump = directory.Open(MvccStore.FileName);
            DumpFileConverter.ConvertToStore(dump, uncompressedDirectory.StoreDirectory, MvccStore.FileName, onDamage);
            return uncompressedDirectory;
        }
        catch
        {
            uncompressedDirectory.Dispose();
            throw;
        }
    }

    public void Dispose()
    {
        if (_temporaryFolder is null)
            return;
        StoreDirectory.Dispose();
        RetryingFileOperations.DeleteDirectory(_temporaryFolder.FullName);
    }

    private static DirectoryInfo CreateTemporaryFolder()
    {
        try
        {
            return Directory.CreateTempSubdirectory("raftkv-backup-");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new StorageIoException(
                $"Cannot create a temporary folder in {Path.GetTempPath()} to decompress the backup: {e.Message.TrimEnd('.')}. Set the environment "
                + $"variable {(OperatingSystem.IsWindows() ? "TMP" : "TMPDIR")} to a writable folder with room for the store.", e);
        }
    }
}

using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Mvcc;

/// <summary>Copies the reachable data of a store into a new file, which has no free pages and no leftover bytes.</summary>
internal static class StoreRebuilder
{
    /// <summary>Writes the copy, and flushes it. Completing the result replaces the directory's store with the copy.</summary>
    /// <param name="transaction">The state to copy.</param>
    /// <param name="directory">The directory for the copy.</param>
    /// <param name="temporaryName">The name of the copy's file. An existing file is replaced.</param>
    /// <param name="onProgress">Called after each 256 KiB of data. It may throw to cancel the copy. May be null.</param>
    /// <exception cref="StorageCorruptException">A page of the source is damaged.</exception>
    public static StoreRestore CopyToTemporaryFile(
        MvccReadTransaction transaction, IStorageDirectory directory, string temporaryName, Action? onProgress = null)
    {
        VersionReader versionReader = transaction.VersionReader;
        DumpEntryScanner scanner = new(versionReader);
        using StoreFileBuilder builder = new(
            directory, temporaryName, new DumpHeader(versionReader.PageReader.File.PageSizeBytes, versionReader.MetaFields));
        for (DumpEntryScanner.Position? nextPosition = DumpEntryScanner.StartPosition; nextPosition is not null; onProgress?.Invoke())
            builder.Add(scanner.ReadBlockEntries(nextPosition, out nextPosition));
        builder.FlushAndClose();
        return StoreRestore.FromVerifiedFile(directory, temporaryName);
    }
}

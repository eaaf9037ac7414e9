using RaftKv.Storage.Disk;

namespace RaftKv.Diagnostics;

/// <summary>Measures the size of a member's directories, and the free space on their disks.</summary>
internal sealed class DiskUsageMeter(params string?[] directories)
{
    // A member has a few dozen files. The limit bounds the scan of a directory that also holds other files.
    private const int FilesMax = 10_000;

    private static readonly EnumerationOptions AllFiles = new() { RecurseSubdirectories = true, AttributesToSkip = FileAttributes.ReparsePoint };

    private readonly string[] _directories = [.. directories.Where(static path => !string.IsNullOrWhiteSpace(path)).Select(static path => path!)];

    /// <summary>Returns the name of a directory's file system that may need new blocks to overwrite a file, or null if none is known.</summary>
    public string? FindCopyOnWriteFileSystem()
    {
        try
        {
            return _directories.Select(static path => new DriveInfo(Path.GetFullPath(path)).DriveFormat)
                .FirstOrDefault(static format => format is "xfs" or "btrfs" or "zfs" or "apfs");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return null;
        }
    }

    /// <summary>Returns the used and free bytes. Both are null if there is no directory, or if it cannot be read.</summary>
    public (long? Used, long? Free) Measure()
    {
        if (_directories.Length == 0)
            return default;
        try
        {
            long usedBytes = _directories.SelectMany(static path => new DirectoryInfo(path).EnumerateFiles("*", AllFiles)).Take(FilesMax)
                .DistinctBy(static file => file.FullName).Sum(static file => file.Exists ? file.Length : 0);
            return (usedBytes, _directories.Min(static path => FreeSpaceMeter.Measure(Path.GetFullPath(path))));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return default;
        }
    }
}

using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>The errors for a directory that cannot be used.</summary>
internal static class DirectoryErrors
{
    public static RaftKvException LogMissing(IStorageDirectory root, LogLocation location, string problemText) => WrongDirectory(
        $"The log of the member in {root.Path} is missing: {problemText}. It was last in {location.Path}. Mount that disk, or specify the log's new "
        + "path. If the log is lost permanently, empty the data directory too, and the other members will resend the data. If there are no other "
        + "members, restore a backup. Without a backup, raftkv salvage copies a key-value store's last checkpoint.");

    public static RaftKvException WrongDirectory(string message) => new(message, WriteOutcome.NotApplied) { Error = RaftKvError.WrongDirectory };

    /// <summary>Locks a directory for this process.</summary>
    /// <exception cref="RaftKvException">Another process has locked the directory.</exception>
    public static IDisposable LockOrThrow(IStorageDirectory directory)
    {
        try
        {
            return directory.Lock();
        }
        catch (StorageLockedException e)
        {
            throw new RaftKvException($"The directory {directory.Path} is in use by another running node.", WriteOutcome.NotApplied, null, e)
            {
                Error = RaftKvError.DirectoryLocked,
            };
        }
    }
}

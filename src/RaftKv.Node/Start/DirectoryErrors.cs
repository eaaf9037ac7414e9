using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>The errors for a directory that cannot be used.</summary>
internal static class DirectoryErrors
{
    public static RaftKvException LogMissing(IStorageDirectory root, LogLocation location, string problemText) => WrongDirectory(
        $"The log of the member in {root.Path} is missing: {problemText}. It was last in {location.Path}. Mount that disk, or specify the log's new "
        + $"path. If the log is lost permanently, {NodeErrorFactory.ReplaceDirectoryAdvice}");

    public static string DescribeLostIdentity(string dataDirectory) =>
        $"The file {Path.Combine(dataDirectory, IdentityFile.FileName)} is missing, although the directory holds a member's log. "
        + NodeErrorFactory.LostFilesAdvice;

    /// <summary>Returns an error's message, with the remedy if the system has denied access.</summary>
    public static string Describe(Exception error)
    {
        const int accessDenied = 13;
        const string remedy = "Run the program as the user who owns these files, or give this user access to them, for example with chown -R.";
        for (Exception? cause = error; cause is not null && !error.Message.Contains(remedy, StringComparison.Ordinal); cause = cause.InnerException)
        {
            if (cause is UnauthorizedAccessException or IOException { HResult: accessDenied })
                return $"{error.Message.TrimEnd('.')}. {remedy}";
        }
        return error.Message;
    }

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

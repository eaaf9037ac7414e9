// The only place that renames and deletes files, so that each call waits for other programs on Windows.
#pragma warning disable RS0030

using System.Runtime.ExceptionServices;
using RaftKv.Storage;

namespace RaftKv;

/// <summary>
/// File operations that wait while another program has the file open. On Windows, virus scanners and indexers open every file that changes, and
/// while they do, it cannot be renamed, replaced or deleted. Other systems have no such state, and nothing waits there.
/// </summary>
internal static class RetryingFileOperations
{
    private const int AccessDenied = unchecked((int)0x80070005);
    private const int SharingViolation = unchecked((int)0x80070020);
    private const int LockViolation = unchecked((int)0x80070021);
    private const int DirectoryNotEmpty = unchecked((int)0x80070091);

    private static readonly TimeSpan RetryDurationMax = TimeSpan.FromSeconds(5);

    public static void Delete(string path) => RetryWhileFileInUse(() => File.Delete(path));

    public static void Move(string from, string to, bool overwrite = false) => RetryWhileFileInUse(() => File.Move(from, to, overwrite));

    /// <summary>Deletes a directory with everything in it.</summary>
    public static void DeleteDirectory(string path) => RetryWhileFileInUse(() => Directory.Delete(path, recursive: true));

    public static void MoveDirectory(string from, string to) => RetryWhileFileInUse(() => Directory.Move(from, to));

    /// <summary>Whether the error may go away once another program closes a file.</summary>
    /// <remarks>
    /// Windows denies access when the open file is the target of a rename, is about to be deleted, or lies in a directory that is renamed. A
    /// directory is not empty until the last handle of a deleted file in it is closed.
    /// </remarks>
    public static bool IsFileInUseError(Exception error) => error is IOException or UnauthorizedAccessException
        && (error.HResult is SharingViolation or LockViolation or DirectoryNotEmpty
            || (error.HResult == AccessDenied && OperatingSystem.IsWindows()));

    /// <summary>Repeats an operation while it fails because a file is busy. When the time is up, its last exception is thrown.</summary>
    /// <param name="operation">It must be safe to repeat after such a failure.</param>
    /// <param name="waitMax">Default: five seconds.</param>
    public static void RetryWhileFileInUse(Action operation, TimeSpan? waitMax = null)
    {
        Exception? lastError = null;
        Uninterruptible.Run(waitMax ?? RetryDurationMax, timeout =>
        {
            if (!SpinWait.SpinUntil(TryOnce, timeout))
                ExceptionDispatchInfo.Throw(lastError!);
        });

        bool TryOnce()
        {
            try
            {
                operation();
                return true;
            }
            catch (Exception error) when (IsFileInUseError(error))
            {
                lastError = error;
                return false;
            }
        }
    }

    /// <inheritdoc cref="RetryWhileFileInUse(Action, TimeSpan?)"/>
    public static T Open<T>(Func<T> openFile, TimeSpan? waitMax = null)
        where T : class
    {
        T? openedFile = null;
        RetryWhileFileInUse(() => openedFile = openFile(), waitMax);
        return openedFile!;
    }
}

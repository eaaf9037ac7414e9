// This file opens the lock file by path. See OsDirectory.
#pragma warning disable RS0030

using Microsoft.Win32.SafeHandles;

namespace RaftKv.Storage.Disk;

/// <summary>An exclusive lock on a directory's <c>LOCK</c> file. It is held until it is disposed, or until the process exits or crashes.</summary>
/// <remarks>
/// On Unix, this class calls <c>flock</c> directly. .NET's own locking can be disabled for the whole process, and is silently skipped on file systems
/// without locks. Both use the same kind of lock, so they exclude each other. On Windows, opening the file without sharing locks it, and that cannot
/// be disabled.
/// <para>Child processes do not inherit the handle. The lock is released explicitly, so that a child between fork and exec cannot keep it.</para>
/// </remarks>
internal sealed class DirectoryLock : IDisposable
{
    private const string FileName = DataDirectoryNames.LockFile;

    // How long to retry on Windows, where a virus scanner that reads the file briefly looks like a holder of the lock.
    private static readonly TimeSpan VirusScannerWaitMax = TimeSpan.FromSeconds(1);

    // The directories locked by this process. Some network file systems lock per process instead of per handle, and would allow a second lock.
    private static readonly HashSet<string> LockedDirectories = new(StringComparer.Ordinal);

    private readonly string _directory;

    // Null for a reader of a directory that has no lock file, and in which none can be created.
    private readonly SafeFileHandle? _handle;
    private bool _isReleased;

    private DirectoryLock(string directory, SafeFileHandle? handle) => (_directory, _handle) = (directory, handle);

    /// <summary>Takes the lock of a directory.</summary>
    /// <param name="directory">Its full path.</param>
    /// <param name="isReader">Whether the caller only reads. It then needs no write access, and excludes only processes that write.</param>
    /// <exception cref="StorageLockedException">This process or another running process holds the lock.</exception>
    /// <exception cref="StorageIoException">The file cannot be opened or locked.</exception>
    public static DirectoryLock Acquire(string directory, bool isReader = false)
    {
        using (Uninterruptible.Enter(LockedDirectories))
        {
            if (!LockedDirectories.Add(directory))
                throw new StorageLockedException($"{directory} is already open in this process.");
        }

        try
        {
            string path = Path.Combine(directory, FileName);
            // A reader creates a missing file if it can, so that no member starts meanwhile.
            bool exists = isReader && (File.Exists(path) || (!OperatingSystem.IsWindows() && LibC.CreateEmptyOwnerOnlyFile(path) == 0));
            if (isReader && !exists)
                return new DirectoryLock(directory, handle: null);
            return new DirectoryLock(
                directory, OperatingSystem.IsWindows() ? OpenUnshared(directory, path, isReader) : OpenAndLock(directory, path, isReader));
        }
        catch
        {
            Unregister(directory);
            throw;
        }
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isReleased, true))
            return;
        if (_handle is not null && !OperatingSystem.IsWindows())
            LibC.Unlock(_handle);
        _handle?.Dispose();
        Unregister(_directory);
    }

    /// <summary>Creates the exception for a failed attempt to lock.</summary>
    /// <param name="directory">The directory.</param>
    /// <param name="errno">The error number of <c>flock</c>.</param>
    internal static StorageException CreateLockError(string directory, int errno) => LibC.IsWouldBlock(errno)
        ? new StorageLockedException($"{directory} is locked by another live process.")
        : new StorageIoException(
            $"{directory} cannot be locked: {LibC.DescribeError(errno)}. The directory was not opened, "
            + "because without a lock two processes could corrupt it; put it on a file system that can lock files.");

    private static SafeFileHandle OpenAndLock(string directory, string path, bool isReader)
    {
        SafeFileHandle file = (isReader ? LibC.OpenForReading(path, out int errno) : LibC.OpenOrCreate(path, out errno))
            ?? throw new StorageIoException($"Opening {path} failed: {LibC.DescribeError(errno)}.", new IOException(null, errno));
        errno = isReader ? LibC.LockShared(file) : LibC.LockExclusively(file);
        if (errno == 0)
            return file;
        file.Dispose();
        throw CreateLockError(directory, errno);
    }

    private static SafeFileHandle OpenUnshared(string directory, string path, bool isReader)
    {
        try
        {
            return RetryingFileOperations.Open(
                () => isReader
                    ? File.OpenHandle(path, FileMode.Open, FileAccess.Read, FileShare.Read)
                    : File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None),
                VirusScannerWaitMax);
        }
        catch (Exception error) when (OsErrorTranslator.IsSystemError(error))
        {
            throw OsErrorTranslator.IsSharingViolation(error)
                ? new StorageLockedException($"{directory} is locked by another live process.", error)
                : OsErrorTranslator.Translate($"Locking {directory} failed", error);
        }
    }

    private static void Unregister(string directory)
    {
        using (Uninterruptible.Enter(LockedDirectories))
            LockedDirectories.Remove(directory);
    }
}

// This file opens the lock file by path. See OsDirectory.
#pragma warning disable RS0030

using Microsoft.Win32.SafeHandles;

namespace RaftKv.Storage.Disk;

/// <summary>The operating system's locks that keep other processes out of a directory.</summary>
/// <remarks>
/// On Unix, this class calls <c>flock</c> directly. .NET's own locking can be disabled for the whole process, and is silently skipped on file systems
/// without locks. Both use the same kind of lock, so they exclude each other. Two locks are needed there. The one on the directory still holds after
/// somebody has deleted the file <c>LOCK</c>. Only the one on that file excludes releases up to 0.10, and other machines that share the file system.
/// On Windows, opening the file without sharing locks it and prevents its deletion.
/// <para>Child processes inherit no handle. The locks are released explicitly, so that a child between fork and exec cannot keep them.</para>
/// </remarks>
/// <param name="directory">The directory's full path.</param>
internal sealed class InterprocessLock(string directory)
{
    // How long to retry on Windows, where a virus scanner that reads the file briefly looks like a holder of the lock.
    private static readonly TimeSpan VirusScannerWaitMax = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private SafeFileHandle? _directoryHandle;
    private SafeFileHandle? _fileHandle;

    public string Directory => directory;

    /// <summary>Creates the exception for a failed attempt to lock.</summary>
    /// <param name="directory">The directory.</param>
    /// <param name="errno">The error number of <c>flock</c>.</param>
    public static StorageException CreateLockError(string directory, int errno) => LibC.IsWouldBlock(errno)
        ? new StorageLockedException($"{directory} is locked by another live process.")
        : new StorageIoException(
            $"{directory} cannot be locked: {LibC.DescribeError(errno)}. The directory was not opened, "
            + "because without a lock two processes could corrupt it; put it on a file system that can lock files.");

    /// <summary>Takes the locks that are not held yet. Call <see cref="Release"/> even if this throws.</summary>
    /// <inheritdoc cref="DirectoryLock.Acquire" path="/exception"/>
    public void Acquire(bool isReader, bool createsFile)
    {
        using Lock.Scope scope = Uninterruptible.Enter(_gate);
        // The directory comes first, so that a process which is refused creates no file.
        if (!OperatingSystem.IsWindows() && (!isReader || System.IO.Directory.Exists(directory)))
            _directoryHandle ??= LockOrClose(LibC.OpenForReading(directory, out int errno) ?? throw CreateOpenError(directory, errno), isReader);
        string path = Path.Combine(directory, DataDirectoryNames.LockFile);
        // A reader creates a missing file only if it can, because it may lack write access.
        if (_fileHandle is null && (File.Exists(path)
            || (createsFile && (!isReader || (!OperatingSystem.IsWindows() && LibC.CreateEmptyOwnerOnlyFile(path) == 0)))))
        {
            _fileHandle = OperatingSystem.IsWindows() ? OpenUnshared(path, isReader) : OpenAndLock(path, isReader);
        }
    }

    public void Release()
    {
        foreach (SafeFileHandle? handle in (ReadOnlySpan<SafeFileHandle?>)[_fileHandle, _directoryHandle])
        {
            if (handle is not null && !OperatingSystem.IsWindows())
                LibC.Unlock(handle);
            handle?.Dispose();
        }
    }

    private static StorageIoException CreateOpenError(string path, int errno) =>
        new($"Opening {path} failed: {LibC.DescribeError(errno)}.", new IOException(null, errno));

    private SafeFileHandle OpenAndLock(string path, bool isReader) => LockOrClose(
        (isReader ? LibC.OpenForReading(path, out int errno) : LibC.OpenOrCreate(path, out errno)) ?? throw CreateOpenError(path, errno), isReader);

    private SafeFileHandle LockOrClose(SafeFileHandle handle, bool isReader)
    {
        int errno = isReader ? LibC.LockShared(handle) : LibC.LockExclusively(handle);
        if (errno == 0)
            return handle;
        handle.Dispose();
        throw CreateLockError(directory, errno);
    }

    private SafeFileHandle OpenUnshared(string path, bool isReader)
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
}

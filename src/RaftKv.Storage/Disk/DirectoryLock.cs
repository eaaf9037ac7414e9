// Opens the lock file by name: see OsDirectory.
#pragma warning disable RS0030

using Microsoft.Win32.SafeHandles;

namespace RaftKv.Storage.Disk;

/// <summary>The file <c>LOCK</c> of a directory, held by this process until it is disposed of or the process ends, however it ends.</summary>
/// <remarks>
/// On Unix it is locked by a call of our own: .NET locks files too, but a switch turns that off for a whole process, and it goes on without a
/// lock when the file system has none. The lock is the same, so each keeps the other out. On Windows a file that is opened without sharing is
/// locked, and nothing turns that off. The handle is closed in programs that this process starts, and the lock is given up by name, so that
/// a child between fork and exec cannot keep it.
/// </remarks>
internal sealed class DirectoryLock : IDisposable
{
    private const string FileName = DirectoryEntries.Lock;

    // On Windows a virus scanner that reads the file looks like a holder of the lock, but only for a moment.
    private static readonly TimeSpan ScannerWaitMax = TimeSpan.FromSeconds(1);

    // A lock belongs to an open file nearly everywhere, and to the process on some network file systems: this set covers those.
    private static readonly HashSet<string> HeldHere = new(StringComparer.Ordinal);

    private readonly string _directory;
    private readonly SafeFileHandle _handle;

    private DirectoryLock(string directory, SafeFileHandle handle) => (_directory, _handle) = (directory, handle);

    /// <summary>Takes the lock of a directory.</summary>
    /// <param name="directory">Its full path.</param>
    /// <exception cref="StorageLockedException">Another live process holds it, or this one does.</exception>
    /// <exception cref="StorageIoException">It cannot be locked at all.</exception>
    public static DirectoryLock Take(string directory)
    {
        lock (HeldHere)
        {
            if (!HeldHere.Add(directory))
                throw new StorageLockedException($"{directory} is already open in this process.");
        }

        try
        {
            string path = Path.Combine(directory, FileName);
            return new DirectoryLock(directory, OperatingSystem.IsWindows() ? OpenUnshared(directory, path) : OpenLocked(directory, path));
        }
        catch
        {
            Forget(directory);
            throw;
        }
    }

    public void Dispose()
    {
        if (_handle.IsClosed)
            return;
        if (!OperatingSystem.IsWindows())
            LibC.Unlock(_handle);
        _handle.Dispose();
        Forget(_directory);
    }

    /// <summary>What to say when the system did not lock a file.</summary>
    /// <param name="directory">The directory.</param>
    /// <param name="error">The error number of <c>flock</c>.</param>
    internal static StorageException Refusal(string directory, int error) => LibC.IsWouldBlock(error)
        ? new StorageLockedException($"{directory} is locked by another live process.")
        : new StorageIoException(
            $"{directory} cannot be locked: {LibC.Describe(error)}. Two processes could write to it at once and destroy it, so it is not opened; "
            + "put it on a file system that can lock files.");

    private static SafeFileHandle OpenLocked(string directory, string path)
    {
        SafeFileHandle file = LibC.OpenOrCreate(path, out int error)
            ?? throw new StorageIoException($"Opening {path} failed: {LibC.Describe(error)}.");
        error = LibC.LockExclusively(file);
        if (error == 0)
            return file;
        file.Dispose();
        throw Refusal(directory, error);
    }

    private static SafeFileHandle OpenUnshared(string directory, string path)
    {
        try
        {
            return BusyFiles.Open(() => File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None), ScannerWaitMax);
        }
        catch (Exception error) when (OsErrors.IsFromTheSystem(error))
        {
            throw OsErrors.IsSharingViolation(error)
                ? new StorageLockedException($"{directory} is locked by another live process.", error)
                : OsErrors.Translate($"Locking {directory} failed", error);
        }
    }

    private static void Forget(string directory)
    {
        lock (HeldHere)
            HeldHere.Remove(directory);
    }
}

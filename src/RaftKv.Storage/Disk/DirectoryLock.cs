namespace RaftKv.Storage.Disk;

/// <summary>A lock on a directory. It is held until it is disposed, or until the process exits or crashes.</summary>
/// <remarks>This class excludes other users within the process. All its users of a directory share one <see cref="InterprocessLock"/>.</remarks>
internal sealed class DirectoryLock : IDisposable
{
    // The locks of this process. Some network file systems lock per process instead of per handle, and would allow a second lock.
    private static readonly List<DirectoryLock> HeldLocks = [];

    private readonly InterprocessLock _interprocessLock;
    private readonly DirectoryUse _use;

    private DirectoryLock(InterprocessLock interprocessLock, DirectoryUse use) => (_interprocessLock, _use) = (interprocessLock, use);

    /// <summary>Takes the lock of a directory.</summary>
    /// <param name="directory">Its full path.</param>
    /// <param name="use">What the caller does in it.</param>
    /// <param name="createsFile">Whether a missing <c>LOCK</c> file is created.</param>
    /// <exception cref="StorageLockedException">This process or another running process holds the lock.</exception>
    /// <exception cref="StorageIoException">The directory cannot be locked.</exception>
    public static DirectoryLock Acquire(string directory, DirectoryUse use, bool createsFile)
    {
        DirectoryLock directoryLock = Register(directory, use);
        try
        {
            directoryLock._interprocessLock.Acquire(isReader: use == DirectoryUse.Reader, createsFile);
            return directoryLock;
        }
        catch
        {
            directoryLock.Dispose();
            throw;
        }
    }

    /// <summary>Locks a directory and opens a store or a log in it, whether the caller has locked the directory or not.</summary>
    /// <param name="directory">The directory.</param>
    /// <param name="use">What is opened.</param>
    /// <param name="open">Returns the object that owns the lock from then on. The lock is null if the directory is not on a real disk.</param>
    /// <remarks>
    /// The directory may be a state machine's, whose files are listed and copied. So only Windows gets a file, because it cannot lock a directory.
    /// </remarks>
    /// <inheritdoc cref="Acquire" path="/exception"/>
    public static T OpenLocked<T>(IStorageDirectory directory, DirectoryUse use, Func<DirectoryLock?, T> open)
    {
        DirectoryLock? directoryLock =
            directory is OsDirectory { IsReadOnly: false } ? Acquire(directory.Path, use, createsFile: OperatingSystem.IsWindows()) : null;
        try
        {
            return open(directoryLock);
        }
        catch
        {
            directoryLock?.Dispose();
            throw;
        }
    }

    public void Dispose()
    {
        using (Uninterruptible.Enter(HeldLocks))
        {
            if (HeldLocks.Remove(this) && !HeldLocks.Exists(other => other._interprocessLock == _interprocessLock))
                _interprocessLock.Release();
        }
    }

    private static DirectoryLock Register(string directory, DirectoryUse use)
    {
        using (Uninterruptible.Enter(HeldLocks))
        {
            List<DirectoryLock> others = HeldLocks.FindAll(other => other._interprocessLock.Directory == directory);
            if (others.Exists(other => other._use == use || other._use == DirectoryUse.Reader || use == DirectoryUse.Reader))
                throw new StorageLockedException($"{directory} is already open in this process.");
            DirectoryLock directoryLock = new(others.Count > 0 ? others[0]._interprocessLock : new InterprocessLock(directory), use);
            HeldLocks.Add(directoryLock);
            return directoryLock;
        }
    }
}

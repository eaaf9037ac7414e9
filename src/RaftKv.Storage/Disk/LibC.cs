using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace RaftKv.Storage.Disk;

/// <summary>
/// C library calls that .NET does not wrap, or whose errors it hides. The only other native file calls are in <see cref="WindowsFileRenamer"/>,
/// <see cref="WindowsFiles"/>, <see cref="FreeSpaceMeter"/>, <see cref="DiskFlusher"/> and <see cref="OsFileCacheEvictor"/>.
/// </summary>
internal static partial class LibC
{
    private const int ErrnoNoSpace = 28;
    private const int ErrnoFileTooLarge = 27;
    private const int ErrnoQuotaExceededLinux = 122;
    private const int ErrnoQuotaExceededDarwin = 69;
    private const int ErrnoWouldBlockLinux = 11;
    private const int ErrnoWouldBlockDarwin = 35;
    private const int ErrnoNoSuchFile = 2;
    private const int ErrnoInterrupted = 4;
    private const int ErrnoNoSuchAddress = 6;
    private const int OpenReadOnly = 0;
    private const int OpenReadWrite = 2;
    private const uint OwnerOnlyFileMode = 0b110_000_000;
    private const int RlimitFileSize = 1;
    private const int FlockShared = 1;
    private const int FlockExclusive = 2;
    private const int FlockNonBlocking = 4;
    private const int FlockUnlock = 8;
    private const int SeekData = 3;
    private const int SeekHole = 4;
    private const int SyncRangeWaitBefore = 1;
    private const int SyncRangeWrite = 2;
    private const int ErrnoNotImplemented = 38;
    private const int CloseOnExecLinux = 0x80000;
    private const int CloseOnExecDarwin = 0x1000000;

    /// <summary>Whether an error number means a full device, an exceeded quota or an exceeded file size limit.</summary>
    public static bool IsOutOfSpace(int errno) =>
        errno is ErrnoNoSpace or ErrnoFileTooLarge || errno == (OperatingSystem.IsLinux() ? ErrnoQuotaExceededLinux : ErrnoQuotaExceededDarwin);

    /// <summary>Whether an error number means that the lock is already held.</summary>
    public static bool IsWouldBlock(int errno) => errno == (OperatingSystem.IsLinux() ? ErrnoWouldBlockLinux : ErrnoWouldBlockDarwin);

    /// <summary>Returns the system's message for an error number.</summary>
    public static string DescribeError(int errno) => $"{Marshal.GetPInvokeErrorMessage(errno)} (error {errno})";

    /// <summary>Returns the process's file size limit (<c>ulimit -f</c>), in bytes.</summary>
    /// <remarks>A process that exceeds the limit is killed by a signal.</remarks>
    public static long GetProcessFileSizeLimit()
    {
        ResourceLimit limit = default;
        if (GetLimit(RlimitFileSize, ref limit) != 0)
            return long.MaxValue;
        return (long)Math.Min(limit.Soft, long.MaxValue);
    }

    /// <summary>Starts writeback of a range to the device. Linux only. Returns zero or the error number.</summary>
    public static int BeginWriteBack(SafeFileHandle file, long offset, long length) => CallSyncFileRange(file, offset, length, SyncRangeWrite);

    /// <summary>Waits for a range's writeback to complete. Linux only. Returns zero or the error number.</summary>
    public static int WaitForWriteBack(SafeFileHandle file, long offset, long length) => CallSyncFileRange(file, offset, length, SyncRangeWaitBefore);

    private static int CallSyncFileRange(SafeFileHandle file, long offset, long length, int flags)
    {
        int errno;
        do
            errno = SyncFileRange(file, offset, length, flags) == 0 ? 0 : Marshal.GetLastPInvokeError();
        while (errno == ErrnoInterrupted);
        return errno == ErrnoNotImplemented ? 0 : errno;
    }

    /// <summary>Locks a file exclusively, without waiting. Returns zero or the error number.</summary>
    public static int LockExclusively(SafeFileHandle file) => Lock(file, FlockExclusive);

    /// <summary>As <see cref="LockExclusively"/>, but other shared locks are allowed. On NFS, only this kind works without write access.</summary>
    public static int LockShared(SafeFileHandle file) => Lock(file, FlockShared);

    private static int Lock(SafeFileHandle file, int kind)
    {
        int errno;
        do
            errno = FLock(file, kind | FlockNonBlocking) == 0 ? 0 : Marshal.GetLastPInvokeError();
        while (errno == ErrnoInterrupted);
        return errno;
    }

    /// <summary>Releases a lock, even if a child process has a copy of the handle.</summary>
    public static void Unlock(SafeFileHandle file) => _ = FLock(file, FlockUnlock);

    /// <summary>Reserves blocks and extends the length. Zero, or the error number.</summary>
    public static int PreallocateBlocks(SafeFileHandle file, long offset, long length)
    {
        int errno;
        do
            errno = PosixFAllocate(file, offset, length);
        while (errno == ErrnoInterrupted);
        return errno;
    }

    /// <summary>
    /// Returns the offset of the file's trailing hole, or the length if that is unknown. Linux only. It moves the file position, which is harmless
    /// because all I/O uses explicit offsets.
    /// </summary>
    public static long FindDataEnd(SafeFileHandle file, long length)
    {
        long dataEnd = 0;
        while (dataEnd < length)
        {
            long dataOffset = Seek(file, dataEnd, SeekData);
            if (dataOffset < 0 && Marshal.GetLastPInvokeError() == ErrnoNoSuchAddress)
                return dataEnd;
            dataEnd = dataOffset < 0 ? -1 : Seek(file, dataOffset, SeekHole);
            if (dataEnd < 0)
                return length;
        }

        return length;
    }

    /// <summary>Opens a file for reading and writing, and creates it if necessary. On failure, returns null and the error number.</summary>
    public static SafeFileHandle? OpenOrCreate(string path, out int errno)
    {
        SafeFileHandle? file = Open(path, OpenReadWrite, out errno);
        if (file is not null || errno != ErrnoNoSuchFile)
            return file;
        errno = CreateEmptyOwnerOnlyFile(path);
        return errno == 0 ? Open(path, OpenReadWrite, out errno) : null;
    }

    /// <summary>Makes an empty file that only its owner can read. Zero, or the error number.</summary>
    /// <remarks>
    /// This uses <c>creat</c>, because <c>open</c> takes the permissions as a variadic argument, which cannot be passed on every processor. As a
    /// result, it truncates a file that is created concurrently.
    /// </remarks>
    public static int CreateEmptyOwnerOnlyFile(string path)
    {
        int descriptor;
        while ((descriptor = Create(path, OwnerOnlyFileMode)) < 0)
        {
            if (Marshal.GetLastPInvokeError() is not ErrnoInterrupted and var errno)
                return errno;
        }
        new SafeFileHandle(descriptor, ownsHandle: true).Dispose();
        return 0;
    }

    /// <summary>Opens an existing file for reading. Returns null and the error number on failure.</summary>
    public static SafeFileHandle? OpenForReading(string path, out int errno) => Open(path, OpenReadOnly, out errno);

    /// <summary>Returns a number made of the device and the inode behind a path, or -1 if the path cannot be examined.</summary>
    /// <remarks>
    /// This uses <c>ftok</c>, because the structure of <c>stat</c> differs between systems and processors. It keeps only 16 bits of the inode, so
    /// two files can have the same number.
    /// </remarks>
    public static int GetFileKey(string path) => FileToKey(path, projectId: 1);

    private static SafeFileHandle? Open(string path, int access, out int errno)
    {
        int flags = access | (OperatingSystem.IsMacOS() ? CloseOnExecDarwin : CloseOnExecLinux);
        nint descriptor;
        do
        {
            descriptor = OpenPath(path, flags);
            errno = descriptor < 0 ? Marshal.GetLastPInvokeError() : 0;
        }
        while (errno == ErrnoInterrupted);
        return descriptor < 0 ? null : new SafeFileHandle(descriptor, ownsHandle: true);
    }

    [LibraryImport("libc", EntryPoint = "sync_file_range", SetLastError = true)]
    private static partial int SyncFileRange(SafeFileHandle file, long offset, long length, int flags);

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    private static partial int GetLimit(int what, ref ResourceLimit limit);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    private static partial int FLock(SafeFileHandle file, int operation);

    [LibraryImport("libc", EntryPoint = "creat", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Create(string path, uint rights);

    [LibraryImport("libc", EntryPoint = "ftok", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int FileToKey(string path, int projectId);

    [LibraryImport("libc", EntryPoint = "posix_fallocate")]
    private static partial int PosixFAllocate(SafeFileHandle file, long offset, long length);

    [LibraryImport("libc", EntryPoint = "lseek", SetLastError = true)]
    private static partial long Seek(SafeFileHandle file, long offset, int whence);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int OpenPath(string path, int flags);

    private struct ResourceLimit
    {
        public ulong Soft;
        public ulong Hard;
    }
}

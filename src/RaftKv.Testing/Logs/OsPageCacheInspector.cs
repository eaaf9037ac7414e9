using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace RaftKv.Testing.Logs;

/// <summary>Asks the operating system which pages of a file have not reached the disk.</summary>
internal static partial class OsPageCacheInspector
{
    // The system call number of cachestat(2), which is the same on all architectures that .NET supports.
    private const int CacheStatSyscallNumber = 451;

    /// <summary>Opens a file for reading, whatever locks its owner holds on it.</summary>
    public static SafeFileHandle OpenIgnoringLocks(string path)
    {
        if (OperatingSystem.IsWindows())
            return File.OpenHandle(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        return OpenFile(path, 0) is >= 0 and var file
            ? new SafeFileHandle(file, ownsHandle: true)
            : throw new IOException($"Opening {path} failed: {Marshal.GetLastPInvokeErrorMessage()}.");
    }

    /// <summary>Whether a range of a file has pages that are dirty or under writeback. False if the system cannot report that.</summary>
    public static bool HasDirtyPages(SafeFileHandle file, long offset, long bytes)
    {
        // The fields of struct cachestat: cached, dirty, writeback, evicted and recently evicted.
        Span<long> pageCounts = stackalloc long[5];
        return OperatingSystem.IsLinux() && SystemCall(CacheStatSyscallNumber, file, [offset, bytes], pageCounts, 0) == 0
            && pageCounts[1] + pageCounts[2] > 0;
    }

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int OpenFile(string path, int flags);

    [LibraryImport("libc", EntryPoint = "syscall")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial nint SystemCall(nint number, SafeFileHandle file, ReadOnlySpan<long> range, Span<long> pages, nint flags);
}

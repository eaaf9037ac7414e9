using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace RaftKv;

/// <summary>The operating system's cache of file contents.</summary>
internal static partial class OsFileCacheEvictor
{
    private const int FadviseDontNeed = 4;

    /// <summary>
    /// Asks Linux to evict the part of a range that is already on the device. This is only a hint, and does nothing on other systems.
    /// </summary>
    /// <param name="file">The file.</param>
    /// <param name="offset">The start of the range.</param>
    /// <param name="length">Its length, or 0 for the rest of the file.</param>
    public static void Evict(SafeFileHandle file, long offset, long length)
    {
        if (OperatingSystem.IsLinux())
            _ = PosixFAdvise(file, offset, length, FadviseDontNeed);
    }

    [LibraryImport("libc", EntryPoint = "posix_fadvise")]
    private static partial int PosixFAdvise(SafeFileHandle file, long offset, long length, int advice);
}

using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using RaftKv.Storage.Disk;

namespace RaftKv;

/// <summary>Performs all flushes of files and directories. Each method returns zero or the system's error number.</summary>
/// <remarks>
/// On Unix, .NET's flush methods ignore <c>fsync</c> errors, so they are banned (eng/BannedSymbols.Common.txt). A flush that a signal interrupted is
/// repeated, because it has not failed. A failed flush is never retried.
/// </remarks>
internal static partial class DiskFlusher
{
    private const int ErrnoInterrupted = 4;
    private const int ErrnoInvalidArgument = 22;
    private const int ErrnoInappropriateIoctl = 25;
    private const int ErrnoNotSupportedDarwin = 45;
    private const int FcntlFullFsyncDarwin = 51;
    private const int CloseOnExecLinux = 0x80000;
    private const int CloseOnExecDarwin = 0x1000000;
    private const uint WindowsGenericWrite = 0x40000000;
    private const uint WindowsBackupSemantics = 0x02000000;

    /// <summary>Flushes a file's data, and at least the metadata that is needed to read it.</summary>
    public static int FlushFile(SafeFileHandle file) => OperatingSystem.IsLinux() ? RetryOnInterrupt(FDataSync, file) : FlushDataAndMetadata(file);

    /// <summary>Flushes a directory's entries. Not available on Windows.</summary>
    public static int FlushDirectory(SafeFileHandle directory) => FlushDataAndMetadata(directory);

    /// <summary>Flushes a directory by path. It succeeds without a flush on file systems that lack the call, such as network shares.</summary>
    public static int FlushDirectory(string path)
    {
        if (OperatingSystem.IsWindows())
            return FlushWindowsDirectory(path);
        using SafeFileHandle? directory = OpenDirectory(path, out int error);
        if (directory is null)
            return error;
        error = FlushDirectory(directory);
        return error == ErrnoInvalidArgument ? 0 : error;
    }

    /// <summary>Opens a directory for flushing. On failure, returns null and the error number. Not available on Windows.</summary>
    public static SafeFileHandle? OpenDirectory(string path, out int error)
    {
        int descriptor;
        do
        {
            descriptor = Open(path, OperatingSystem.IsMacOS() ? CloseOnExecDarwin : CloseOnExecLinux);
            error = descriptor < 0 ? Marshal.GetLastPInvokeError() : 0;
        }
        while (error == ErrnoInterrupted);
        return descriptor < 0 ? null : new SafeFileHandle(descriptor, ownsHandle: true);
    }

    // Flushing a directory persists its entries ([MS-FSA], "Server Requests Flushing Cached Data"). Where Windows does not allow that, the entries
    // depend on the file system's journal. Any other error is a failed flush.
    private static int FlushWindowsDirectory(string path)
    {
        using SafeFileHandle directory = WindowsFiles.OpenShared(Path.GetFullPath(path), WindowsGenericWrite, WindowsBackupSemantics);
        int result = directory.IsInvalid ? 0 : FlushDataAndMetadata(directory);
        return WindowsFiles.IsUnsupportedOrDenied(result) ? 0 : result;
    }

    private static int FlushDataAndMetadata(SafeFileHandle file)
    {
        if (OperatingSystem.IsWindows())
            return FlushFileBuffers(file) != 0 ? 0 : Marshal.GetHRForLastWin32Error();
        // On macOS, fsync does not flush the device's cache. So use fsync only if the file system does not support F_FULLFSYNC.
        if (OperatingSystem.IsMacOS()
            && RetryOnInterrupt(static handle => Control(handle, FcntlFullFsyncDarwin), file) is not (ErrnoInvalidArgument or ErrnoInappropriateIoctl
                or ErrnoNotSupportedDarwin) and var error)
            return error;
        return RetryOnInterrupt(FSync, file);
    }

    private static int RetryOnInterrupt(Func<SafeFileHandle, int> flush, SafeFileHandle file)
    {
        int error;
        do
            error = flush(file) != -1 ? 0 : Marshal.GetLastPInvokeError();
        while (error == ErrnoInterrupted);
        return error;
    }

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    private static partial int FDataSync(SafeFileHandle file);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int FSync(SafeFileHandle file);

    // fcntl is variadic, and variadic arguments cannot be passed on every processor. F_FULLFSYNC needs none.
    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Control(SafeFileHandle file, int command);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("kernel32", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.System32)]
    private static partial int FlushFileBuffers(SafeFileHandle file);
}

using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace RaftKv.Storage.Disk;

/// <summary>Paths, handles and error codes for the file calls of Windows that .NET does not wrap.</summary>
internal static partial class WindowsFiles
{
    private const uint ShareAll = 7;
    private const uint OpenExisting = 3;
    private const int ErrorInvalidFunction = 1;
    private const int ErrorNotSupported = 50;
    private const int ErrorInvalidParameter = 87;
    private const int ErrorCallNotImplemented = 120;
    private const int ErrorAccessDenied = 5;
    private const int ErrorInvalidHandle = 6;
    private const int ErrorNetworkAccessDenied = 65;

    // The longest path that needs no extended-length prefix. .NET adds that prefix in the same way.
    private const int UnprefixedPathLengthMax = 247;

    /// <summary>Opens an existing file or directory, and lets others read, write and delete it. The handle is invalid on failure.</summary>
    public static SafeFileHandle OpenShared(string fullPath, uint access, uint flags) =>
        CreateFile(ToExtendedPath(fullPath), access, ShareAll, 0, OpenExisting, flags, 0);

    /// <summary>Whether an error code means that the file system lacks a call.</summary>
    public static bool IsUnsupported(int error) =>
        error is ErrorInvalidFunction or ErrorNotSupported or ErrorInvalidParameter or ErrorCallNotImplemented;

    /// <summary>Whether an HRESULT means that a call is not available for this file system, this kind of handle or this user.</summary>
    public static bool IsUnsupportedOrDenied(int result) =>
        IsUnsupported(result & 0xFFFF) || (result & 0xFFFF) is ErrorInvalidHandle or ErrorAccessDenied or ErrorNetworkAccessDenied;

    public static string ToExtendedPath(string path)
    {
        if (path.Length <= UnprefixedPathLengthMax || path.StartsWith(@"\\?\", StringComparison.Ordinal))
            return path;
        return path.StartsWith(@"\\", StringComparison.Ordinal) ? @"\\?\UNC\" + path[2..] : @"\\?\" + path;
    }

    [LibraryImport("kernel32", EntryPoint = "CreateFileW", SetLastError = true, StringMarshalling = StringMarshalling.Utf16)]
    private static partial SafeFileHandle CreateFile(
        string path, uint access, uint share, nint security, uint disposition, uint flags, nint template);
}

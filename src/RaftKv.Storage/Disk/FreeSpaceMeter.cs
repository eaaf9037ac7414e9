using System.Runtime.InteropServices;

namespace RaftKv.Storage.Disk;

/// <summary>Measures the free space of the volume that holds a directory.</summary>
internal static partial class FreeSpaceMeter
{
    /// <summary>Returns the bytes that this process may use, or null if the system does not report them.</summary>
    public static long? Measure(string fullPath)
    {
        // On Windows, DriveInfo uses only the drive letter, which is wrong for a volume that is mounted in a folder. A share needs the backslash.
        if (OperatingSystem.IsWindows()
            && GetDiskFreeSpace(WindowsFiles.ToExtendedPath(fullPath.TrimEnd('\\') + '\\'), out ulong availableBytes, 0, 0) != 0)
            return long.CreateSaturating(availableBytes);
        try
        {
            return new DriveInfo(fullPath).AvailableFreeSpace;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return null;
        }
    }

    [LibraryImport("kernel32", EntryPoint = "GetDiskFreeSpaceExW", StringMarshalling = StringMarshalling.Utf16)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.System32)]
    private static partial int GetDiskFreeSpace(string directory, out ulong availableBytes, nint totalBytes, nint freeBytes);
}

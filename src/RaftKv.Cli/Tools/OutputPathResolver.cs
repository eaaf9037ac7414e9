using System.Runtime.InteropServices;

namespace RaftKv.Cli.Tools;

/// <summary>Finds out what is behind a path, because renaming a file onto a link, a pipe or a device would destroy it.</summary>
internal static partial class OutputPathResolver
{
    private const int LinksMax = 40;
    private const int NoSuchFileError = 2;
    private const int FileTypeMask = 0xF000;
    private const int RegularFile = 0x8000;
    private const int BlockDevice = 0x6000;

    /// <summary>Returns the regular file behind all links, which need not exist. Returns null for a pipe, a device or an open descriptor.</summary>
    public static string? FindFileToReplace(string path)
    {
        path = Path.GetFullPath(path);
        if (OperatingSystem.IsWindows())
        {
            // The full paths of NUL and of named pipes begin like this. With a drive letter, such a path is an ordinary file.
            if (path is ['\\', '\\', '.', '\\', ..] and not [_, _, _, _, _, ':', '\\', ..])
                return null;
            return new FileInfo(path).LinkTarget is null ? path : File.ResolveLinkTarget(path, returnFinalTarget: true)!.FullName;
        }
        if (FileTypeOf(path) is not (null or RegularFile))
            return null;
        for (int links = 0; links <= LinksMax; links++)
        {
            // .NET resolves ".." in a link's target as text, which is wrong if the link's folder is a link too.
            string folder = RealPath(Path.GetDirectoryName(path)!, 0) ?? throw LastError(path);
            // /dev/stdout leads here. If it is redirected to a file, that file belongs to the shell.
            if (folder.Split('/') is ["", "dev", "fd"] or ["", "proc", .., "fd"])
                return null;
            path = Path.Combine(folder, Path.GetFileName(path));
            if (new FileInfo(path).LinkTarget is not { } target)
                return path;
            path = Path.Combine(folder, target);
        }
        throw new IOException($"{path} is behind too many symbolic links. Use the path of the file itself.");
    }

    /// <summary>Whether something that is written in place needs a flush.</summary>
    public static bool IsOnDisk(string path) => !OperatingSystem.IsWindows() && FileTypeOf(path) is RegularFile or BlockDevice;

    // Other errors must not count as a missing file: the kernel may have refused to follow another user's link.
    private static int? FileTypeOf(string path)
    {
        Span<int> status = stackalloc int[128];
        if (Stat(path, status) == 0)
            return status[1] & FileTypeMask;
        return Marshal.GetLastPInvokeError() == NoSuchFileError ? null : throw LastError(path);
    }

    private static IOException LastError(string path) =>
        new($"Cannot write {path}: {Marshal.GetLastPInvokeErrorMessage()}. Check the path and its folder.");

    // .NET has no API for a file's type. Unlike stat in libc, the runtime's wrapper has one layout on all platforms: flags, and then the mode.
    [LibraryImport("libSystem.Native", EntryPoint = "SystemNative_Stat", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Stat(string path, Span<int> status);

    // Without a buffer, realpath allocates the result, and the marshaller frees it.
    [LibraryImport("libc", EntryPoint = "realpath", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial string? RealPath(string path, nint buffer);
}

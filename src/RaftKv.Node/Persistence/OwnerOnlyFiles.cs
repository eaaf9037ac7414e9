// Outside the storage layer, which has no streams, only this class creates files and directories, so that none gets wider permissions.
#pragma warning disable RS0030

using System.Runtime.InteropServices;

namespace RaftKv;

/// <summary>Durably creates files and directories that only their owner can read (0600 and 0700).</summary>
/// <remarks>Existing files and directories keep their permissions. On Windows, new ones inherit those of the parent directory.</remarks>
internal static class OwnerOnlyFiles
{
    private const int BufferBytes = 1 << 16;
    private const UnixFileMode OwnerOnlyMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>Durably creates a directory and any missing parents.</summary>
    public static void CreateDirectory(string path)
    {
        string fullPath = FullPath(path);
        if (Directory.Exists(fullPath))
            return;
        string parent = Path.GetDirectoryName(fullPath) ?? throw new IOException($"{fullPath} does not exist.");
        CreateDirectory(parent);
        if (OperatingSystem.IsWindows())
            Directory.CreateDirectory(fullPath);
        else
            Directory.CreateDirectory(fullPath, OwnerOnlyMode | UnixFileMode.UserExecute);
        FlushDirectory(parent);
    }

    /// <summary>Opens a file with the given options. A file that this creates is private.</summary>
    public static FileStream Open(string path, FileStreamOptions options)
    {
        if (!OperatingSystem.IsWindows())
            options.UnixCreateMode = OwnerOnlyMode;
        return new FileStream(path, options);
    }

    /// <summary>Creates a file for writing. An existing file is deleted first, because it may have wider permissions.</summary>
    public static FileStream Create(string path)
    {
        RetryingFileOperations.Delete(path);
        return Open(path, new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, BufferSize = BufferBytes });
    }

    /// <summary>Creates an unbuffered file in a folder. The file disappears when it is closed, even if the process is killed.</summary>
    public static FileStream CreateTemporary(string folder, string purpose)
    {
        string path = Path.Combine(folder, $".{purpose}-{Guid.NewGuid():N}");
        FileStream file = Open(path, new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.ReadWrite,
            Share = FileShare.Delete,
            BufferSize = 0,
            Options = OperatingSystem.IsWindows() ? FileOptions.DeleteOnClose : FileOptions.None,
        });
        // On Unix, an open file can be unlinked, and then disappears when it is closed.
        if (!OperatingSystem.IsWindows())
            RetryingFileOperations.Delete(path);
        return file;
    }

    /// <summary>Writes a small file atomically and durably.</summary>
    public static void WriteAtomically(string path, ReadOnlySpan<byte> content)
    {
        using (FileStream file = Create(path + ".new"))
        {
            file.Write(content);
            Flush(file);
        }
        MoveDurably(path + ".new", path);
    }

    /// <summary>Durably renames a directory or a file. A file replaces an existing one.</summary>
    public static void MoveDurably(string from, string to)
    {
        if (Directory.Exists(from))
            RetryingFileOperations.MoveDirectory(from, to);
        else
            RetryingFileOperations.Move(from, to, overwrite: true);
        (string sourceDirectory, string targetDirectory) = (Path.GetDirectoryName(FullPath(from))!, Path.GetDirectoryName(FullPath(to))!);
        FlushDirectory(targetDirectory);
        if (sourceDirectory != targetDirectory)
            FlushDirectory(sourceDirectory);
    }

    /// <summary>Flushes a file to disk.</summary>
    /// <exception cref="IOException">The flush failed, so the file's content on disk is unknown.</exception>
    public static void Flush(FileStream file)
    {
        file.Flush();
        ThrowIfFlushFailed(DiskFlusher.FlushFile(file.SafeFileHandle), file.Name);
    }

    /// <summary>Flushes a directory's entries to disk.</summary>
    /// <exception cref="IOException">The flush failed, so the directory's entries on disk are unknown.</exception>
    public static void FlushDirectory(string path) => ThrowIfFlushFailed(DiskFlusher.FlushDirectory(path), path);

    private static string FullPath(string path) => Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));

    private static void ThrowIfFlushFailed(int errorCode, string path)
    {
        if (errorCode != 0)
            throw new IOException(
                $"Flushing {path} failed, so its content on disk is unknown: {Marshal.GetPInvokeErrorMessage(errorCode)}.", errorCode);
    }
}

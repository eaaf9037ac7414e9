// Beside the storage, which has no streams, files and directories are made here alone, so that none gets wider rights.
#pragma warning disable RS0030

using System.Runtime.InteropServices;

namespace RaftKv;

/// <summary>Makes files and directories that only their owner can read (0600 and 0700), and makes them durable.</summary>
/// <remarks>What exists keeps its rights. On Windows they are those of the directory above.</remarks>
internal static class PrivateFiles
{
    private const int BufferBytes = 1 << 16;
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>Makes a directory and those above it that are missing, durably.</summary>
    public static void CreateDirectory(string path)
    {
        string full = FullPath(path);
        if (Directory.Exists(full))
            return;
        string parent = Path.GetDirectoryName(full) ?? throw new IOException($"{full} does not exist.");
        CreateDirectory(parent);
        if (OperatingSystem.IsWindows())
            Directory.CreateDirectory(full);
        else
            Directory.CreateDirectory(full, OwnerOnly | UnixFileMode.UserExecute);
        FlushDirectory(parent);
    }

    /// <summary>Opens a file as the options say; one that is made by that is private.</summary>
    public static FileStream Open(string path, FileStreamOptions options)
    {
        if (!OperatingSystem.IsWindows())
            options.UnixCreateMode = OwnerOnly;
        return new FileStream(path, options);
    }

    /// <summary>Makes a file to be written, in place of one that is there: that one may have wider rights.</summary>
    public static FileStream Create(string path)
    {
        BusyFiles.Delete(path);
        return Open(path, new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, BufferSize = BufferBytes });
    }

    /// <summary>Writes a small file whole or not at all, durably.</summary>
    public static void Write(string path, ReadOnlySpan<byte> content)
    {
        using (FileStream file = Create(path + ".new"))
        {
            file.Write(content);
            Flush(file);
        }
        Move(path + ".new", path);
    }

    /// <summary>Renames a directory, or a file over one that is there, durably.</summary>
    public static void Move(string from, string to)
    {
        if (Directory.Exists(from))
            BusyFiles.MoveDirectory(from, to);
        else
            BusyFiles.Move(from, to, overwrite: true);
        (string source, string target) = (Path.GetDirectoryName(FullPath(from))!, Path.GetDirectoryName(FullPath(to))!);
        FlushDirectory(target);
        if (source != target)
            FlushDirectory(source);
    }

    /// <summary>Makes what was written durable.</summary>
    /// <exception cref="IOException">What the file holds is unknown.</exception>
    public static void Flush(FileStream file)
    {
        file.Flush();
        Require(DiskFlush.OfFile(file.SafeFileHandle), file.Name);
    }

    /// <summary>Makes the names in a directory durable.</summary>
    /// <exception cref="IOException">Which names it holds is unknown.</exception>
    public static void FlushDirectory(string path) => Require(DiskFlush.OfDirectory(path), path);

    private static string FullPath(string path) => Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));

    private static void Require(int error, string path)
    {
        if (error != 0)
            throw new IOException($"Flushing {path} failed, so its content on disk is unknown: {Marshal.GetPInvokeErrorMessage(error)}.", error);
    }
}

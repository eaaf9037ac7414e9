// Only this file and InterprocessLock open files by path. All other code uses the handles that they return.
#pragma warning disable RS0030

using Microsoft.Win32.SafeHandles;

namespace RaftKv.Storage.Disk;

/// <summary>A directory in the file system.</summary>
/// <remarks>
/// A subdirectory is durable when <see cref="OpenDirectory"/> returns. On Windows, <see cref="Flush"/> does nothing if the file system or the
/// permissions do not allow it. On Unix, new files and directories are readable only by their owner.
/// </remarks>
public sealed class OsDirectory : IStorageDirectory
{
    private readonly SafeFileHandle? _handle;
    private volatile bool _hasFailed;

    private OsDirectory(string path, SafeFileHandle? handle)
    {
        Path = path;
        _handle = handle;
    }

    /// <inheritdoc/>
    public string Path { get; }

    /// <summary>Opens a directory, and creates it and its parents if necessary.</summary>
    /// <param name="path">Absolute, or relative to the current directory of the process.</param>
    /// <exception cref="StorageIoException">The path names a file, or the system refused; nothing was changed.</exception>
    /// <exception cref="StoragePlatformException">The processor is not supported; nothing was changed.</exception>
    public static IStorageDirectory Open(string path) => Open(path, createIfMissing: true)!;

    /// <summary>Opens an existing directory. Returns null if it does not exist.</summary>
    /// <inheritdoc cref="Open(string)"/>
    public static IStorageDirectory? OpenExisting(string path) => Open(path, createIfMissing: false);

    /// <summary>Whether the directory was opened by <see cref="OpenReadOnly"/>.</summary>
    internal bool IsReadOnly { get; private init; }

    /// <summary>Opens a directory only for reading, which works on a read-only file system too. A missing directory appears empty.</summary>
    internal static IStorageDirectory OpenReadOnly(string path) =>
        new OsDirectory(System.IO.Path.TrimEndingDirectorySeparator(System.IO.Path.GetFullPath(path)), handle: null) { IsReadOnly = true };

    /// <summary>Opens or creates the directory of a copy. Unlike a live store, a copy may be on a share that cannot flush directories.</summary>
    internal static IStorageDirectory OpenForCopy(string path) => Open(path, createIfMissing: true, flushesByPath: true)!;

    private static OsDirectory? Open(string path, bool createIfMissing, bool flushesByPath = false)
    {
        ArgumentException.ThrowIfNullOrEmpty(path);
        PlatformValidator.ThrowIfUnsupported();
        try
        {
            string fullPath = System.IO.Path.TrimEndingDirectorySeparator(System.IO.Path.GetFullPath(path));
            if (createIfMissing)
                CreateDurably(fullPath);
            else if (!IsDirectory(fullPath))
                return null;
            return new OsDirectory(fullPath, flushesByPath ? null : OpenHandle(fullPath));
        }
        catch (Exception error) when (OsErrorTranslator.IsSystemError(error))
        {
            throw OsErrorTranslator.Translate($"Opening the directory {path} failed", error);
        }
    }

    /// <inheritdoc/>
    public long? MeasureFreeBytes() => FreeSpaceMeter.Measure(Path);

    /// <inheritdoc/>
    public IReadOnlyList<string> List() => ListNames(Directory.EnumerateFiles);

    IReadOnlyList<string> IStorageDirectory.ListDirectories() =>
        ListNames(static path => Directory.EnumerateDirectories(path).Where(static folder => new DirectoryInfo(folder).LinkTarget is null));

    private List<string> ListNames(Func<string, IEnumerable<string>> enumeratePaths)
    {
        try
        {
            List<string> names = [];
            foreach (string file in enumeratePaths(Path))
                names.Add(System.IO.Path.GetFileName(file));
            names.Sort(StringComparer.Ordinal);
            return names;
        }
        catch (DirectoryNotFoundException) when (IsReadOnly)
        {
            return [];
        }
        catch (Exception error) when (OsErrorTranslator.IsSystemError(error))
        {
            throw OsErrorTranslator.Translate($"Listing {Path} failed", error);
        }
    }

    /// <inheritdoc/>
    public bool Exists(string name)
    {
        string path = ResolvePath(name);
        try
        {
            return TryGetAttributes(path) is { } attributes && !attributes.HasFlag(FileAttributes.Directory);
        }
        catch (Exception error) when (OsErrorTranslator.IsSystemError(error))
        {
            throw OsErrorTranslator.Translate($"Checking whether {path} exists failed", error);
        }
    }

    /// <inheritdoc/>
    public IStorageFile Create(string name) => OpenFile(name, FileMode.CreateNew, "Creating");

    /// <inheritdoc/>
    IStorageFile IStorageDirectory.Open(string name) => OpenFile(name, FileMode.Open, "Opening");

    /// <inheritdoc/>
    public void Rename(string from, string to) => Rename(from, to, overwrite: true);

    /// <inheritdoc/>
    public void RenameNew(string from, string to)
    {
        // Check here first, because .NET overwrites the target if its own existence check fails.
        if (Exists(to))
            throw new StorageIoException($"Renaming {from} to {to} in {Path} failed: the target file already exists.");
        Rename(from, to, overwrite: false);
    }

    private void Rename(string from, string to, bool overwrite)
    {
        ThrowIfNotWritable();
        try
        {
            (string source, string target) = (ResolvePath(from), ResolvePath(to));
            RetryingFileOperations.RetryWhileFileInUse(() =>
            {
                if (!overwrite || !OperatingSystem.IsWindows() || !WindowsFileRenamer.TryReplace(source, target))
                    File.Move(source, target, overwrite);
            });
        }
        catch (Exception error) when (OsErrorTranslator.IsSystemError(error))
        {
            throw OsErrorTranslator.Translate($"Renaming {from} to {to} in {Path} failed", error);
        }
    }

    /// <inheritdoc/>
    public void Delete(string name)
    {
        ThrowIfNotWritable();
        try
        {
            RetryingFileOperations.Delete(ResolvePath(name));
        }
        catch (Exception error) when (OsErrorTranslator.IsSystemError(error))
        {
            throw OsErrorTranslator.Translate($"Deleting {name} in {Path} failed", error);
        }
    }

    /// <inheritdoc/>
    public IStorageDirectory OpenDirectory(string name) => IsReadOnly ? OpenReadOnly(ResolvePath(name)) : Open(ResolvePath(name));

    /// <inheritdoc/>
    public void Flush()
    {
        ThrowIfNotWritable();
        int error = _handle is null ? DiskFlusher.FlushDirectory(Path) : DiskFlusher.FlushDirectory(_handle);
        if (error == 0)
            return;
        _hasFailed = true;
        throw new StorageFailedException($"Flushing the directory {Path} failed, so its content on disk is unknown: {LibC.DescribeError(error)}.");
    }

    /// <inheritdoc/>
    public IDisposable Lock() => DirectoryLock.Acquire(Path, IsReadOnly ? DirectoryUse.Reader : DirectoryUse.Owner, createsFile: true);

    /// <inheritdoc/>
    public void Dispose() => _handle?.Dispose();

    // Returns a path's attributes, or null only if the system reports that the path does not exist. File.Exists and Directory.Exists return false on
    // any error, so a briefly unreadable store would be replaced by an empty store.
    internal static FileAttributes? TryGetAttributes(string path)
    {
        try
        {
            return File.GetAttributes(path);
        }
        catch (Exception error) when (error is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    private static bool IsDirectory(string path) => TryGetAttributes(path) is { } attributes && attributes.HasFlag(FileAttributes.Directory);

    private static void CreateDurably(string path)
    {
        if (IsDirectory(path))
            return;
        string? parent = System.IO.Path.GetDirectoryName(path);
        if (parent is null)
            throw new IOException($"{path} does not exist.");
        CreateDurably(parent);
        if (OperatingSystem.IsWindows())
            Directory.CreateDirectory(path);
        else
            Directory.CreateDirectory(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        if (DiskFlusher.FlushDirectory(parent) is not 0 and var error)
            throw new IOException($"flushing {parent}: {LibC.DescribeError(error)}", error);
    }

    private static SafeFileHandle? OpenHandle(string path)
    {
        // On Windows, each flush opens the directory, because an open handle would prevent renaming its parents.
        if (OperatingSystem.IsWindows())
            return null;
        return DiskFlusher.OpenDirectory(path, out int error) ?? throw new IOException(LibC.DescribeError(error), error);
    }

    private OsFile OpenFile(string name, FileMode mode, string operation)
    {
        if (!IsReadOnly || mode != FileMode.Open)
            ThrowIfNotWritable();
        string path = ResolvePath(name);
        try
        {
            const FileShare share = FileShare.ReadWrite | FileShare.Delete;
            long lengthMax = OperatingSystem.IsWindows() ? long.MaxValue : LibC.GetProcessFileSizeLimit();
            // Create the file through libc, because .NET would give all users access to it. If it already exists, the mode stays CreateNew, so the
            // open fails.
            if (mode == FileMode.CreateNew && !OperatingSystem.IsWindows() && TryGetAttributes(path) is null)
            {
                if (LibC.CreateEmptyOwnerOnlyFile(path) is not 0 and var errorNumber)
                    throw new IOException(LibC.DescribeError(errorNumber), errorNumber);
                mode = FileMode.Open;
            }
            FileAccess access = IsReadOnly ? FileAccess.Read : FileAccess.ReadWrite;
            return new OsFile(path, RetryingFileOperations.Open(() => File.OpenHandle(path, mode, access, share)), lengthMax);
        }
        catch (Exception error) when (OsErrorTranslator.IsSystemError(error))
        {
            throw OsErrorTranslator.Translate($"{operation} {path} failed", error);
        }
    }

    private string ResolvePath(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (name is "." or ".." || name != System.IO.Path.GetFileName(name))
            throw new ArgumentException($"'{name}' is a path, but must be a file name without a directory.", nameof(name));
        return System.IO.Path.Combine(Path, name);
    }

    private void ThrowIfNotWritable()
    {
        if (IsReadOnly)
            throw new StorageIoException($"The directory {Path} was opened only for reading.");
        if (_hasFailed)
            throw new StorageFailedException($"An earlier flush of the directory {Path} failed, so it can no longer be used.");
    }
}

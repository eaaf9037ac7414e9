using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>The directory with a member's log files, verified to belong to its data directory.</summary>
/// <remarks>
/// A member that started a new log because a disk was not mounted would forget its votes and acknowledgements. So the identity in the data directory
/// records that the log is elsewhere, and a <see cref="LogOwnerFile"/> file in the log directory records whose log it is. Writing the identity is the
/// commit point of a move. Until then the log in <c>wal</c> is valid, and afterwards the copy is.
/// </remarks>
internal sealed class LogDirectory : IDisposable
{
    /// <summary>The log's folder within a data directory.</summary>
    public const string DefaultFolderName = DataDirectoryNames.Log;

    private const int CopyBufferBytes = 1024 * 1024;

    private readonly IStorageDirectory _root;
    private readonly bool _isDefault;
    private IDisposable? _lock;

    private LogDirectory(IStorageDirectory root, IStorageDirectory files, bool isDefault) => (_root, Files, _isDefault) = (root, files, isDefault);

    /// <summary>The directory. It is disposed of with this instance.</summary>
    public IStorageDirectory Files { get; }

    /// <summary>Opens the configured log directory. No log is changed.</summary>
    /// <param name="root">The data directory.</param>
    /// <param name="identity">The data directory's identity, or null if it has none yet.</param>
    /// <param name="path">The log's location, or null for <c>wal</c>.</param>
    /// <exception cref="RaftKvException">The log is missing, or another member's log is there.</exception>
    public static LogDirectory Open(IStorageDirectory root, NodeIdentity? identity, string? path)
    {
        if (identity?.ExternalLogLocation is { StoreIdentity: not null })
        {
            throw DirectoryErrors.WrongDirectory(
                $"The member in {root.Path} keeps its log in a custom log store. Open it with the same OpenLog as before.");
        }
        if (path is null)
            return Acquire(root, identity, root.OpenDirectory(DefaultFolderName), isDefault: true);
        IStorageDirectory files = OpenExternal(root, identity, path);
        return Acquire(root, identity, files, isDefault: files.Path == Path.Combine(root.Path, DefaultFolderName));
    }

    /// <summary>
    /// Opens an external log directory. It is created only if no log is recorded there, because it may be on a disk that is not mounted.
    /// </summary>
    public static IStorageDirectory OpenExternal(IStorageDirectory root, NodeIdentity? identity, string path) => identity?.ExternalLogLocation is null
        ? OsDirectory.Open(path)
        : OsDirectory.OpenExisting(path)
            ?? throw DirectoryErrors.LogMissing(root, identity.ExternalLogLocation, $"{Path.GetFullPath(path)} does not exist");

    /// <summary>Verifies a directory and takes ownership of it. Locks it, unless the data directory's lock covers it.</summary>
    /// <exception cref="RaftKvException">The log is missing, or another member's log is there.</exception>
    public static LogDirectory Acquire(IStorageDirectory root, NodeIdentity? identity, IStorageDirectory files, bool isDefault)
    {
        LogDirectory directory = new(root, files, isDefault);
        try
        {
            // Check before locking too, so that the error identifies the owner even while that member is running.
            directory.VerifyOwnership(identity);
            if (isDefault)
                return directory;
            directory._lock = DirectoryErrors.Lock(files);
            directory.VerifyOwnership(identity);
            return directory;
        }
        catch
        {
            directory.Dispose();
            throw;
        }
    }

    /// <summary>Returns the recorded log directory, for tools that are given only the data directory. Null means <c>wal</c>.</summary>
    /// <exception cref="RaftKvException">The data directory has been moved or copied since the log was last used.</exception>
    public static string? RecordedPath(IStorageDirectory root, NodeIdentity identity)
    {
        if (identity.ExternalLogLocation is not { StoreIdentity: null } location)
            return null;
        using IStorageDirectory defaultFolder = root.OpenDirectory(DefaultFolderName);
        using IStorageDirectory? files = OsDirectory.OpenExisting(location.Path);
        // An operator has moved the log back into the data directory.
        if (LogOwnerFile.Read(defaultFolder) is not null && (files is null || LogOwnerFile.Read(files) is null))
            return null;
        // Refuse a copied or moved data directory, because operations on a copy must not touch the original's log.
        if (files is not null && LogOwnerFile.Read(files) is { } owner && owner.Incarnation == identity.Incarnation
            && owner.DataDirectory != root.Path)
        {
            throw DirectoryErrors.WrongDirectory($"The log in {location.Path} was last used with {owner.DataDirectory}, "
                + $"which was then copied or moved to {root.Path}. Specify the log directory that belongs to {root.Path}.");
        }
        return location.Path;
    }

    /// <summary>Deletes the log in <c>wal</c> after it has been copied to its new location.</summary>
    public static void DeleteDefaultLog(IStorageDirectory root)
    {
        using IStorageDirectory defaultFolder = root.OpenDirectory(DefaultFolderName);
        // If the folder has an owner file, it is a link to the log directory itself, and must not be deleted.
        if (LogOwnerFile.Read(defaultFolder) is null)
            DeleteLog(defaultFolder);
    }

    /// <summary>The names of a log's files, including quarantined (renamed) ones.</summary>
    public static string[] ListLogFiles(IStorageDirectory directory) =>
        [.. directory.List().Where(name => name.Contains(".wal", StringComparison.Ordinal))];

    /// <summary>Records that the log is here. A log in <c>wal</c> is moved here first, and a missing log is created.</summary>
    /// <param name="identity">The data directory's identity.</param>
    /// <param name="options">The options for creating a log.</param>
    public void MigrateAndRecordLocation(NodeIdentity identity, WalOptions options)
    {
        LogOwnerFile owner = new(identity.Incarnation, _root.Path, IsMoveComplete: true);
        if (!_isDefault && identity.ExternalLogLocation is null)
        {
            (owner with { IsMoveComplete = false }).Write(Files);
            CopyOrCreateLog(options);
        }
        NodeIdentity claimed = identity with { ExternalLogLocation = _isDefault ? null : new LogLocation(Files.Path) };
        if (claimed != identity)
            IdentityFile.Replace(_root, claimed);
        LogOwnerFile? found = LogOwnerFile.Read(Files);
        if (_isDefault)
        {
            if (found is not null)
                LogOwnerFile.Delete(Files);
            return;
        }
        if (found != owner)
            owner.Write(Files);
        DeleteDefaultLog(_root);
    }

    public void Dispose()
    {
        _lock?.Dispose();
        Files.Dispose();
    }

    private static void DeleteLog(IStorageDirectory directory)
    {
        string[] names = ListLogFiles(directory);
        foreach (string name in names)
            directory.Delete(name);
        if (names.Length > 0)
            directory.Flush();
    }

    private static void Copy(IStorageDirectory from, IStorageDirectory to, string name)
    {
        using IStorageFile source = from.Open(name);
        using IStorageFile copy = to.Create(name);
        copy.SetLength(source.Length);
        byte[] buffer = new byte[CopyBufferBytes];
        for (long offset = 0; offset < source.Length; offset += CopyBufferBytes)
        {
            Span<byte> chunk = buffer.AsSpan(0, (int)Math.Min(CopyBufferBytes, source.Length - offset));
            source.ReadExactly(offset, chunk);
            if (chunk.ContainsAnyExcept((byte)0))
                copy.Write(offset, chunk);
        }
        copy.Flush();
    }

    private void VerifyOwnership(NodeIdentity? identity)
    {
        LogOwnerFile? owner = LogOwnerFile.Read(Files);
        if (owner is not null && owner.Incarnation != identity?.Incarnation)
        {
            if (owner.DataDirectory == _root.Path && identity is { ExternalLogLocation: null })
            {
                throw DirectoryErrors.WrongDirectory(
                    $"The log directory {Files.Path} belongs to the data that was in {_root.Path} before it was replaced, for example by a restore. "
                    + $"Put that data back; or, to continue with the current data, empty {Files.Path}.");
            }
            string remedy = identity switch
            {
                null => $"{_root.Path} is empty: mount its disk, or give this member another log directory.",
                { ExternalLogLocation: { } recorded } => $"The log of the member in {_root.Path} was last in {recorded.Path}.",
                _ => $"Give the member in {_root.Path} another log directory.",
            };
            if (identity?.ExternalLogLocation is null)
                remedy += $" If the data that belongs to that log is lost permanently, empty {Files.Path}.";
            throw DirectoryErrors.WrongDirectory(
                $"The log directory {Files.Path} belongs to another data directory, which was last at {owner.DataDirectory}. {remedy}");
        }
        bool hasLog = ListLogFiles(Files).Length > 0;
        if (identity?.ExternalLogLocation is { } location && (owner is null || !hasLog))
        {
            string finding = hasLog ? $"the log in {Files.Path} lacks the file that names its owner" : $"{Files.Path} holds no log";
            throw DirectoryErrors.LogMissing(_root, location, finding);
        }
        if (identity?.ExternalLogLocation is null && !_isDefault && (owner is null ? hasLog : owner.IsMoveComplete))
        {
            throw DirectoryErrors.WrongDirectory(
                $"The log directory {Files.Path} holds a log that {_root.Path} does not own. Specify an empty log directory. "
                + $"Any log in {Path.Combine(_root.Path, DefaultFolderName)} is then moved there.");
        }
    }

    private void CopyOrCreateLog(WalOptions options)
    {
        DeleteLog(Files);
        using IStorageDirectory defaultFolder = _root.OpenDirectory(DefaultFolderName);
        string[] names = ListLogFiles(defaultFolder);
        foreach (string name in names)
            Copy(defaultFolder, Files, name);
        if (names.Length == 0)
            WriteAheadLog.Open(Files, options).Dispose();
        Files.Flush();
    }
}

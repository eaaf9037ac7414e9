using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>The directory with a member's log files, verified to belong to its data directory.</summary>
/// <remarks>
/// A member that started a new log because a disk was not mounted would forget its votes and acknowledgements. So the identity in the data directory
/// records that the log is elsewhere, and a <see cref="LogOwner"/> file in the log directory records whose log it is. Writing the identity is the
/// commit point of a move. Until then the log in <c>wal</c> is valid, and afterwards the copy is.
/// </remarks>
internal sealed class LogDirectory : IDisposable
{
    /// <summary>The log's folder within a data directory.</summary>
    public const string InnerName = DirectoryEntries.Log;

    private const int CopyBytes = 1024 * 1024;

    private readonly IStorageDirectory _root;
    private readonly bool _isInner;
    private IDisposable? _lock;

    private LogDirectory(IStorageDirectory root, IStorageDirectory files, bool isInner) => (_root, Files, _isInner) = (root, files, isInner);

    /// <summary>The directory. It is disposed of with this instance.</summary>
    public IStorageDirectory Files { get; }

    /// <summary>Opens the configured log directory. No log is changed.</summary>
    /// <param name="root">The data directory.</param>
    /// <param name="identity">The data directory's identity, or null if it has none yet.</param>
    /// <param name="path">The log's location, or null for <c>wal</c>.</param>
    /// <exception cref="RaftKvException">The log is missing, or another member's log is there.</exception>
    public static LogDirectory Open(IStorageDirectory root, NodeIdentity? identity, string? path)
    {
        if (identity?.Log is { StoreIdentity: not null })
        {
            throw DirectoryErrors.Wrong(
                $"The member in {root.Path} keeps its log in a custom log store. Open it with the same OpenLog as before.");
        }
        if (path is null)
            return Take(root, identity, root.OpenDirectory(InnerName), isInner: true);
        IStorageDirectory files = OpenOutside(root, identity, path);
        return Take(root, identity, files, isInner: files.Path == Path.Combine(root.Path, InnerName));
    }

    /// <summary>
    /// Opens an external log directory. It is created only if no log is recorded there, because it may be on a disk that is not mounted.
    /// </summary>
    public static IStorageDirectory OpenOutside(IStorageDirectory root, NodeIdentity? identity, string path) => identity?.Log is null
        ? OsDirectory.Open(path)
        : OsDirectory.OpenExisting(path) ?? throw DirectoryErrors.LogMissing(root, identity.Log, $"{Path.GetFullPath(path)} does not exist");

    /// <summary>Verifies a directory and takes ownership of it. Locks it, unless the data directory's lock covers it.</summary>
    /// <exception cref="RaftKvException">The log is missing, or another member's log is there.</exception>
    public static LogDirectory Take(IStorageDirectory root, NodeIdentity? identity, IStorageDirectory files, bool isInner)
    {
        LogDirectory directory = new(root, files, isInner);
        try
        {
            // Check before locking too, so that the error identifies the owner even while that member is running.
            directory.Check(identity);
            if (isInner)
                return directory;
            directory._lock = DirectoryErrors.Lock(files);
            directory.Check(identity);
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
    public static string? Recorded(IStorageDirectory root, NodeIdentity identity)
    {
        if (identity.Log is not { StoreIdentity: null } place)
            return null;
        using IStorageDirectory inner = root.OpenDirectory(InnerName);
        using IStorageDirectory? files = OsDirectory.OpenExisting(place.Path);
        // An operator has moved the log back into the data directory.
        if (LogOwner.Read(inner) is not null && (files is null || LogOwner.Read(files) is null))
            return null;
        // Refuse a copied or moved data directory, because operations on a copy must not touch the original's log.
        if (files is not null && LogOwner.Read(files) is { } owner && owner.Incarnation == identity.Incarnation && owner.DataDirectory != root.Path)
        {
            throw DirectoryErrors.Wrong($"The log in {place.Path} was last used with {owner.DataDirectory}, "
                + $"which was then copied or moved to {root.Path}. Specify the log directory that belongs to {root.Path}.");
        }
        return place.Path;
    }

    /// <summary>Deletes the log in <c>wal</c> after it has been copied to its new location.</summary>
    public static void DeleteInner(IStorageDirectory root)
    {
        using IStorageDirectory inner = root.OpenDirectory(InnerName);
        // If the folder has an owner file, it is a link to the log directory itself, and must not be deleted.
        if (LogOwner.Read(inner) is null)
            DeleteLog(inner);
    }

    /// <summary>The names of a log's files, including quarantined (renamed) ones.</summary>
    public static string[] LogFiles(IStorageDirectory directory) =>
        [.. directory.List().Where(name => name.Contains(".wal", StringComparison.Ordinal))];

    /// <summary>Records that the log is here. A log in <c>wal</c> is moved here first, and a missing log is created.</summary>
    /// <param name="identity">The data directory's identity.</param>
    /// <param name="options">The options for creating a log.</param>
    public void Claim(NodeIdentity identity, WalOptions options)
    {
        LogOwner owner = new(identity.Incarnation, _root.Path, IsFinal: true);
        if (!_isInner && identity.Log is null)
        {
            (owner with { IsFinal = false }).Write(Files);
            Fill(options);
        }
        NodeIdentity claimed = identity with { Log = _isInner ? null : new LogLocation(Files.Path) };
        if (claimed != identity)
            IdentityFile.Replace(_root, claimed);
        LogOwner? found = LogOwner.Read(Files);
        if (_isInner)
        {
            if (found is not null)
                LogOwner.Delete(Files);
            return;
        }
        if (found != owner)
            owner.Write(Files);
        DeleteInner(_root);
    }

    public void Dispose()
    {
        _lock?.Dispose();
        Files.Dispose();
    }

    private static void DeleteLog(IStorageDirectory directory)
    {
        string[] names = LogFiles(directory);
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
        byte[] piece = new byte[CopyBytes];
        for (long offset = 0; offset < source.Length; offset += CopyBytes)
        {
            Span<byte> part = piece.AsSpan(0, (int)Math.Min(CopyBytes, source.Length - offset));
            source.ReadExactly(offset, part);
            if (part.ContainsAnyExcept((byte)0))
                copy.Write(offset, part);
        }
        copy.Flush();
    }

    private void Check(NodeIdentity? identity)
    {
        LogOwner? owner = LogOwner.Read(Files);
        if (owner is not null && owner.Incarnation != identity?.Incarnation)
        {
            if (owner.DataDirectory == _root.Path && identity is { Log: null })
            {
                throw DirectoryErrors.Wrong(
                    $"The log directory {Files.Path} belongs to the data that was in {_root.Path} before it was replaced, for example by a restore. "
                    + $"Put that data back; or, to continue with the current data, empty {Files.Path}.");
            }
            string remedy = identity switch
            {
                null => $"{_root.Path} is empty: mount its disk, or give this member another log directory.",
                { Log: { } own } => $"The log of the member in {_root.Path} was last in {own.Path}.",
                _ => $"Give the member in {_root.Path} another log directory.",
            };
            if (identity?.Log is null)
                remedy += $" If the data that belongs to that log is lost permanently, empty {Files.Path}.";
            throw DirectoryErrors.Wrong(
                $"The log directory {Files.Path} belongs to another data directory, which was last at {owner.DataDirectory}. {remedy}");
        }
        bool holdsLog = LogFiles(Files).Length > 0;
        if (identity?.Log is { } place && (owner is null || !holdsLog))
        {
            string finding = holdsLog ? $"the log in {Files.Path} lacks the file that names its owner" : $"{Files.Path} holds no log";
            throw DirectoryErrors.LogMissing(_root, place, finding);
        }
        if (identity?.Log is null && !_isInner && (owner is null ? holdsLog : owner.IsFinal))
        {
            throw DirectoryErrors.Wrong($"The log directory {Files.Path} holds a log that {_root.Path} does not own. Specify an empty log directory. "
                + $"Any log in {Path.Combine(_root.Path, InnerName)} is then moved there.");
        }
    }

    private void Fill(WalOptions options)
    {
        DeleteLog(Files);
        using IStorageDirectory inner = _root.OpenDirectory(InnerName);
        string[] names = LogFiles(inner);
        foreach (string name in names)
            Copy(inner, Files, name);
        if (names.Length == 0)
            WriteAheadLog.Open(Files, options).Dispose();
        Files.Flush();
    }
}

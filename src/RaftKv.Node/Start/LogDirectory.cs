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
    public const string DefaultFolderName = DataDirectoryNames.LogFolder;

    private const int CopyBufferBytes = 1024 * 1024;

    private readonly IStorageDirectory _dataDirectory;
    private readonly bool _isDefaultLocation;
    private IDisposable? _logFolderLock;

    private LogDirectory(IStorageDirectory dataDirectory, IStorageDirectory logFolder, bool isDefaultLocation) =>
        (_dataDirectory, LogFolder, _isDefaultLocation) = (dataDirectory, logFolder, isDefaultLocation);

    /// <summary>The directory. It is disposed of with this instance.</summary>
    public IStorageDirectory LogFolder { get; }

    /// <summary>Opens the configured log directory. No log is changed.</summary>
    /// <param name="dataDirectory">The data directory.</param>
    /// <param name="identity">The data directory's identity, or null if it has none yet.</param>
    /// <param name="path">The log's location, or null for <c>wal</c>.</param>
    /// <exception cref="RaftKvException">The log is missing, or another member's log is there.</exception>
    public static LogDirectory Open(IStorageDirectory dataDirectory, NodeIdentity? identity, string? path)
    {
        LogPlace configured = path is null ? LogPlace.DataDirectory : LogPlace.OtherFolder;
        if (StartPolicy.PlanLogLocation(new LogLocationFacts(StartFactReader.RecordedLogPlace(identity), configured)).IsRefusal)
        {
            throw DirectoryErrors.WrongDirectory(
                $"The member in {dataDirectory.Path} keeps its log in a custom log store. Open it with the same OpenLog as before.");
        }
        if (path is null)
            return VerifyAndLock(dataDirectory, identity, dataDirectory.OpenDirectory(DefaultFolderName), isDefaultLocation: true);
        IStorageDirectory logFolder = OpenExternal(dataDirectory, identity, path);
        return VerifyAndLock(
            dataDirectory, identity, logFolder, isDefaultLocation: logFolder.Path == Path.Combine(dataDirectory.Path, DefaultFolderName));
    }

    /// <summary>
    /// Opens an external log directory. It is created only if no log is recorded there, because it may be on a disk that is not mounted.
    /// </summary>
    public static IStorageDirectory OpenExternal(IStorageDirectory dataDirectory, NodeIdentity? identity, string path)
    {
        if ((dataDirectory as IMountingDirectory)?.OpenMounted(path) is { } mountedFolder)
            return mountedFolder;
        if (identity?.ExternalLogLocation is not { } location)
            return OsDirectory.Open(path);
        IStorageDirectory? folder = dataDirectory is OsDirectory { IsReadOnly: true } && Directory.Exists(path)
            ? OsDirectory.OpenReadOnly(path)
            : OsDirectory.OpenExisting(path);
        return folder ?? throw DirectoryErrors.LogMissing(dataDirectory, location, $"{Path.GetFullPath(path)} does not exist");
    }

    /// <summary>Opens a folder outside the data directory without creating it. A missing folder appears empty.</summary>
    public static IStorageDirectory OpenForReading(IStorageDirectory dataDirectory, string path) =>
        (dataDirectory as IMountingDirectory)?.OpenMounted(path) ?? OsDirectory.OpenReadOnly(path);

    /// <summary>Deletes the log in an external directory, if it belongs to the data directory with an incarnation.</summary>
    public static void DeleteIfOwnedBy(IStorageDirectory dataDirectory, string path, ulong incarnation)
    {
        using IStorageDirectory logFolder = OpenExternal(dataDirectory, identity: null, path);
        if (LogOwnerFile.Read(logFolder)?.Incarnation != incarnation)
            return;
        using IDisposable logFolderLock = DirectoryErrors.LockOrThrow(logFolder);
        // The owner file goes last, so that an interrupted call can be repeated.
        DeleteLog(logFolder);
        LogOwnerFile.Delete(logFolder);
    }

    /// <summary>Verifies a directory and takes ownership of it. Locks it, unless the data directory's lock covers it.</summary>
    /// <exception cref="RaftKvException">The log is missing, or another member's log is there.</exception>
    public static LogDirectory VerifyAndLock(
        IStorageDirectory dataDirectory, NodeIdentity? identity, IStorageDirectory logFolder, bool isDefaultLocation)
    {
        LogDirectory directory = new(dataDirectory, logFolder, isDefaultLocation);
        try
        {
            // Check before locking too, so that the error identifies the owner even while that member is running.
            directory.VerifyOwnership(identity);
            if (isDefaultLocation)
                return directory;
            directory._logFolderLock = DirectoryErrors.LockOrThrow(logFolder);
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
    public static string? RecordedPath(IStorageDirectory dataDirectory, NodeIdentity identity)
    {
        if (identity.ExternalLogLocation is not { CustomStoreLogIdentity: null } location)
            return null;
        using IStorageDirectory defaultFolder = dataDirectory.OpenDirectory(DefaultFolderName);
        using IStorageDirectory logFolder = OpenForReading(dataDirectory, location.Path);
        // An operator has moved the log back into the data directory.
        if (LogOwnerFile.Read(defaultFolder) is not null && LogOwnerFile.Read(logFolder) is null)
            return null;
        // Refuse a copied or moved data directory, because operations on a copy must not touch the original's log.
        if (LogOwnerFile.Read(logFolder) is { } owner && owner.Incarnation == identity.Incarnation
            && owner.DataDirectory != dataDirectory.Path)
        {
            throw DirectoryErrors.WrongDirectory($"The log in {location.Path} was last used with {owner.DataDirectory}, "
                + $"which was then copied or moved to {dataDirectory.Path}. Specify the log directory that belongs to {dataDirectory.Path}.");
        }
        return location.Path;
    }

    /// <summary>Deletes the log in <c>wal</c> after it has been copied to its new location.</summary>
    public static void DeleteDefaultLog(IStorageDirectory dataDirectory)
    {
        using IStorageDirectory defaultFolder = dataDirectory.OpenDirectory(DefaultFolderName);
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
        LogOwnerFile owner = new(identity.Incarnation, _dataDirectory.Path, IsMoveComplete: true);
        if (!_isDefaultLocation && identity.ExternalLogLocation is null)
        {
            DeleteOwnerFileOfEarlierMove();
            (owner with { IsMoveComplete = false }).Write(LogFolder);
            CopyOrCreateLog(options);
        }
        NodeIdentity updatedIdentity = identity with { ExternalLogLocation = _isDefaultLocation ? null : new LogLocation(LogFolder.Path) };
        if (updatedIdentity != identity)
            IdentityFile.Replace(_dataDirectory, updatedIdentity);
        LogOwnerFile? storedOwner = LogOwnerFile.Read(LogFolder);
        if (_isDefaultLocation)
        {
            if (storedOwner is not null)
                LogOwnerFile.Delete(LogFolder);
            return;
        }
        if (storedOwner != owner)
            owner.Write(LogFolder);
        DeleteCopyInDataDirectory();
    }

    /// <summary>If the log is outside the data directory, durably deletes what its move has left in <c>wal</c>.</summary>
    public void DeleteCopyInDataDirectory()
    {
        if (!_isDefaultLocation)
            DeleteDefaultLog(_dataDirectory);
    }

    public void Dispose()
    {
        _logFolderLock?.Dispose();
        LogFolder.Dispose();
    }

    private static void DeleteLog(IStorageDirectory directory)
    {
        foreach (string name in ListLogFiles(directory))
            directory.Delete(name);
        // Flush even if nothing was deleted, because the previous process may have ended before its flush.
        directory.Flush();
    }

    private static void CopyFile(IStorageDirectory from, IStorageDirectory to, string name)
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
        LogOwnerFile? ownerFile = LogOwnerFile.Read(LogFolder);
        LogOwner owner = ownerFile is null ? LogOwner.Nobody
            : ownerFile.Incarnation != identity?.Incarnation ? LogOwner.OtherMember
            : ownerFile.IsMoveComplete ? LogOwner.ThisMember
            : LogOwner.UnfinishedMove;
        bool hasLog = ListLogFiles(LogFolder).Length > 0;
        string? otherPart = owner != LogOwner.OtherMember && (hasLog || ownerFile is not null)
            ? SplitLogDetector.FindOtherPart(_dataDirectory, identity, LogFolder, _isDefaultLocation)
            : null;
        LogLocationFacts facts = new(
            StartFactReader.RecordedLogPlace(identity), _isDefaultLocation ? LogPlace.DataDirectory : LogPlace.OtherFolder, owner, hasLog,
            IsSplit: otherPart is not null);
        if (StartPolicy.PlanLogLocation(facts) is not { IsRefusal: true } refusal)
            return;
        throw refusal.Reason switch
        {
            StartReason.LogOfOtherMember => DirectoryErrors.WrongDirectory(DescribeOtherOwner(identity, ownerFile!)),
            StartReason.SplitLog => DirectoryErrors.WrongDirectory(
                $"The log of the member in {_dataDirectory.Path} is split between {LogFolder.Path} and {otherPart}, probably because a move was "
                + "interrupted. Nothing was changed. Finish moving all files into one of these folders, and start the member with the setting for "
                + "that folder. If one of them holds only an old copy of the log, move that copy aside instead."),
            StartReason.LogNotAtItsLocation => DirectoryErrors.LogMissing(_dataDirectory, identity!.ExternalLogLocation!, facts.HasLog
                ? $"the log in {LogFolder.Path} lacks the file that names its owner"
                : $"{LogFolder.Path} holds no log segments (*.wal)"),
            _ => DirectoryErrors.WrongDirectory(
                $"The log directory {LogFolder.Path} holds a log that {_dataDirectory.Path} does not own. Specify an empty log directory. "
                + $"Any log in {Path.Combine(_dataDirectory.Path, DefaultFolderName)} is then moved there. If you moved this member's log "
                + "from there yourself, first move it back."
                + (identity is null ? $" If it is this member's log, put back the lost file {IdentityFile.FileName} instead." : "")),
        };
    }

    private string DescribeOtherOwner(NodeIdentity? identity, LogOwnerFile owner)
    {
        if (owner.DataDirectory == _dataDirectory.Path && identity is { ExternalLogLocation: null })
        {
            return $"The log directory {LogFolder.Path} belongs to the data that was in {_dataDirectory.Path} before it was replaced, "
                + $"for example by a restore. Put that data back; or, to continue with the current data, move the files out of {LogFolder.Path}.";
        }
        string remedy = identity switch
        {
            null => $"{_dataDirectory.Path} is empty, or has lost the file {IdentityFile.FileName}: mount its disk, put that file back, or give "
                + "this member another log directory.",
            { ExternalLogLocation: { } recordedLocation } => $"The log of the member in {_dataDirectory.Path} was last in {recordedLocation.Path}.",
            _ => $"Give the member in {_dataDirectory.Path} another log directory.",
        };
        if (identity?.ExternalLogLocation is null)
            remedy += $" If the data that belongs to that log is lost permanently, move the files out of {LogFolder.Path}.";
        return $"The log directory {LogFolder.Path} belongs to another data directory, which was last at {owner.DataDirectory}. {remedy}";
    }

    // It remains if a start was interrupted just after the log had been moved back, and would keep wal from being emptied.
    private void DeleteOwnerFileOfEarlierMove()
    {
        using IStorageDirectory defaultFolder = _dataDirectory.OpenDirectory(DefaultFolderName);
        if (LogOwnerFile.Read(defaultFolder) is { IsMoveComplete: true })
            LogOwnerFile.Delete(defaultFolder);
        else
            defaultFolder.Flush();
    }

    private void CopyOrCreateLog(WalOptions options)
    {
        DeleteLog(LogFolder);
        using IStorageDirectory defaultFolder = _dataDirectory.OpenDirectory(DefaultFolderName);
        string[] logFileNames = ListLogFiles(defaultFolder);
        foreach (string name in logFileNames)
            CopyFile(defaultFolder, LogFolder, name);
        if (logFileNames.Length == 0)
            WriteAheadLog.OpenUnguarded(LogFolder, options).Dispose();
        LogFolder.Flush();
    }
}

using Microsoft.Extensions.Logging;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>The application's <see cref="ILogStore"/>, verified to belong to a data directory.</summary>
/// <remarks>
/// The identity file in the data directory records which log is in the store, for the same reason as with a <see cref="LogDirectory"/>. Writing that
/// file is the commit point of a move. Until then the log in <c>wal</c> is valid, and afterwards the copy is.
/// </remarks>
internal sealed class CustomLogStoreHandle : IDisposable
{
    private const string FolderName = "log";

    private readonly IStorageDirectory _dataDirectory;
    private readonly IStorageDirectory _logFolder;
    private readonly ILogger _logger;
    private IDisposable? _logFolderLock;
    private ILogStore? _store;

    // The log that the check opened is reused, because opening reads every entry.
    private WriteAheadLog? _openedLog;

    private CustomLogStoreHandle(IStorageDirectory dataDirectory, IStorageDirectory folder, ILogger logger) =>
        (_dataDirectory, _logFolder, _logger) = (dataDirectory, folder, logger);

    /// <summary>The path of the folder that the store was given.</summary>
    public string FolderPath => _logFolder.Path;

    private string DisplayName => $"{_store!.GetType().Name} (given {_logFolder.Path})";

    /// <summary>Opens the store. No log is changed.</summary>
    /// <param name="dataDirectory">The data directory.</param>
    /// <param name="identity">The data directory's identity, or null if it has none yet.</param>
    /// <param name="options">The options, with <see cref="MemberOptionsBase.OpenLog"/> set.</param>
    /// <exception cref="RaftKvException">The log is missing, or another member's log is there.</exception>
    public static CustomLogStoreHandle Open(IStorageDirectory dataDirectory, NodeIdentity? identity, RaftNodeOptions options)
    {
        LogLocationFacts facts = new(StartFactReader.RecordedLogPlace(identity), LogPlace.CustomStore);
        if (StartPolicy.PlanLogLocation(facts).IsRefusal)
        {
            LogLocation location = identity!.ExternalLogLocation!;
            throw DirectoryErrors.WrongDirectory(
                $"The log of the member in {dataDirectory.Path} is in {location.Path}. Before you set OpenLog, move those files to "
                + $"{Path.Combine(dataDirectory.Path, LogDirectory.DefaultFolderName)} and start the member once without LogDirectory and OpenLog.");
        }
        IStorageDirectory folder = options.LogDirectory is { } path
            ? LogDirectory.OpenExternal(dataDirectory, identity, path)
            : dataDirectory.OpenDirectory(FolderName);
        CustomLogStoreHandle handle = new(dataDirectory, folder, GuardedLogger.Create(options.LoggerFactory, NodeLog.LoggerCategory));
        try
        {
            handle._logFolderLock = options.LogDirectory is null ? null : DirectoryErrors.LockOrThrow(folder);
            handle._store = OpenStore(options.OpenLog!, folder.Path);
            handle._openedLog = WriteAheadLog.OpenExisting(handle._store, dataDirectory);
            handle.VerifyLogBelongsToNode(identity, facts);
            return handle;
        }
        catch
        {
            handle.Dispose();
            throw;
        }
    }

    /// <summary>Records that the log is in the store. A log in <c>wal</c> is moved there first, and a missing log is created.</summary>
    public void MigrateAndRecordLocation(NodeIdentity identity)
    {
        if (identity.ExternalLogLocation is null)
            CopyOrCreateLog(identity);
        NodeIdentity updatedIdentity = identity with
        {
            ExternalLogLocation = new LogLocation(_logFolder.Path, _openedLog?.Identity ?? identity.ExternalLogLocation!.CustomStoreLogIdentity),
        };
        if (updatedIdentity != identity)
            IdentityFile.Replace(_dataDirectory, updatedIdentity);
        LogDirectory.DeleteDefaultLog(_dataDirectory);
    }

    /// <summary>Opens the log. The caller closes it before this instance.</summary>
    public WriteAheadLog OpenLog()
    {
        (WriteAheadLog? alreadyOpenLog, _openedLog) = (_openedLog, null);
        return alreadyOpenLog ?? ReopenLog();
    }

    public void Dispose()
    {
        _openedLog?.Dispose();
        (ILogStore? store, _store) = (_store, null);
        try
        {
            store?.Dispose();
        }
        catch (Exception e)
        {
            // Only logged: everything acknowledged was flushed, and this error must not hide the reason why the member stops.
            NodeLog.LogStoreNotClosed(_logger, _dataDirectory.Path, e);
        }
        _logFolderLock?.Dispose();
        _logFolder.Dispose();
    }

    private static ILogStore OpenStore(Func<string, ILogStore> openStore, string folder)
    {
        try
        {
            return openStore(folder) ?? throw new InvalidOperationException("The OpenLog delegate returned null.");
        }
        catch (Exception e)
        {
            throw new StorageIoException($"OpenLog failed for {folder}: {e.Message}", e);
        }
    }

    private static bool HaveSameContent(WriteAheadLog first, WriteAheadLog second) =>
        first.Identity == second.Identity && first.Groups.SequenceEqual(second.Groups) && first.Groups.All(group =>
            first.LastIndex(group) == second.LastIndex(group) && first.State(group).Span.SequenceEqual(second.State(group).Span)
            && first.TagRuns(group).SequenceEqual(second.TagRuns(group)));

    private WriteAheadLog ReopenLog() =>
        WriteAheadLog.OpenExisting(_store!, _dataDirectory)
        ?? throw new StorageFailedException(
            $"The log store {DisplayName} lost data that it had just flushed: the log was empty when it was read back.");

    private void VerifyLogBelongsToNode(NodeIdentity? identity, LogLocationFacts facts)
    {
        LogOwner owner = _openedLog is null ? LogOwner.Nobody
            : _openedLog.Identity == identity?.ExternalLogLocation?.CustomStoreLogIdentity ? LogOwner.ThisMember
            : identity is { ExternalLogLocation: null } && IsLogFromInterruptedStart(identity) ? LogOwner.UnfinishedMove
            : LogOwner.OtherMember;
        if (StartPolicy.PlanLogLocation(facts with { Owner = owner, HasLog = _openedLog is not null }) is not { IsRefusal: true } refusal)
            return;
        if (refusal.Reason == StartReason.LogNotAtItsLocation)
            throw DirectoryErrors.LogMissing(_dataDirectory, identity!.ExternalLogLocation!, $"the log store {DisplayName} is empty");
        string remedy = identity?.ExternalLogLocation is null
            ? "Use an empty log store. Keep this one until you are sure that nothing needs its log."
            : "Use the log store that the member had before.";
        throw DirectoryErrors.WrongDirectory($"The log store {DisplayName} holds a log that does not belong to {_dataDirectory.Path}. {remedy}");
    }

    private bool IsLogFromInterruptedStart(NodeIdentity identity) =>
        (_openedLog!.Identity == (long)identity.Incarnation && _openedLog.Groups.Count == 0)
            || TryRunWithDefaultLog(defaultLog => HaveSameContent(defaultLog, _openedLog));

    private void CopyOrCreateLog(NodeIdentity identity)
    {
        if (_openedLog is { Groups.Count: > 0 })
            return;
        _openedLog?.Dispose();
        if (!TryRunWithDefaultLog(CopyToStore))
            WriteAheadLog.Create(_store!, (long)identity.Incarnation);
        _openedLog = ReopenLog();
    }

    private bool CopyToStore(WriteAheadLog defaultLog)
    {
        // Refuse to move a damaged log, because its copy would look intact.
        if (defaultLog.Recovery.DoubtfulGroups.Count > 0 || defaultLog.Recovery.MayLackGroups)
        {
            throw new StorageIoException(
                $"The log in {_dataDirectory.Path} is damaged, so it is not moved to the custom log store. Run the member without OpenLog until log "
                + "compaction has removed the damaged part.");
        }
        defaultLog.CopyTo(_store!);
        return true;
    }

    // Returns false if there is no log in the folder wal.
    private bool TryRunWithDefaultLog(Func<WriteAheadLog, bool> useLog)
    {
        using IStorageDirectory defaultLogFolder = _dataDirectory.OpenDirectory(LogDirectory.DefaultFolderName);
        if (LogDirectory.ListLogFiles(defaultLogFolder).Length == 0)
            return false;
        using WriteAheadLog defaultLog = WriteAheadLog.OpenUnguarded(defaultLogFolder, new WalOptions { KeepWhatFollowsDamage = true });
        return useLog(defaultLog);
    }
}

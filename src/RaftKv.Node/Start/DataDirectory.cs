using System.Buffers.Binary;
using System.Security.Cryptography;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>A node's data directory, locked by this process.</summary>
/// <remarks>
/// It contains <c>identity</c> and <c>LOCK</c>, the log in <c>wal</c> unless that is stored elsewhere, group 0's state machine in <c>store</c>, and
/// group N's in <c>groups/N</c>.
/// </remarks>
internal sealed class DataDirectory : IDisposable
{
    private readonly IStorageDirectory _root;
    private readonly bool _ownsRoot;
    private readonly IDisposable _directoryLock;
    private LogDirectory? _logDirectory;
    private CustomLogStoreHandle? _customLogStore;
    private IStorageDirectory? _defaultLogFolder;
    private NodeIdentity? _identity;

    private DataDirectory(IStorageDirectory root, bool ownsRoot, IDisposable directoryLock)
    {
        _root = root;
        _ownsRoot = ownsRoot;
        _directoryLock = directoryLock;
    }

    /// <summary>Locks a directory without verifying its content.</summary>
    /// <param name="root">The directory.</param>
    /// <param name="ownsRoot">Whether the result owns the directory object. If so, it is also disposed of when locking fails.</param>
    /// <exception cref="RaftKvException">Another process has locked the directory.</exception>
    public static DataDirectory LockWithoutVerifying(IStorageDirectory root, bool ownsRoot)
    {
        IDisposable? directoryLock = null;
        try
        {
            directoryLock = DirectoryErrors.LockOrThrow(root);
            // The previous process may have ended between a rename and its flush. A power failure must not undo what this one is about to rely on.
            root.Flush();
            return new DataDirectory(root, ownsRoot, directoryLock);
        }
        catch
        {
            directoryLock?.Dispose();
            if (ownsRoot)
                root.Dispose();
            throw;
        }
    }

    /// <summary>The directory itself.</summary>
    public IStorageDirectory Root => _root;

    /// <summary>The content of the file <c>identity</c>, or null if there is none.</summary>
    public NodeIdentity? Identity => _identity ??= IdentityFile.Read(_root);

    /// <inheritdoc cref="IdentityFile.CommitPending"/>
    public void CommitPendingIdentity()
    {
        _identity = null;
        IdentityFile.CommitPending(_root);
    }

    /// <summary>Returns the node's identity, and creates one if the directory has none.</summary>
    public NodeIdentity GetOrCreateIdentity(RaftNodeOptions options)
    {
        if (Identity is { } storedIdentity)
            return storedIdentity;
        ulong incarnation = BinaryPrimitives.ReadUInt64LittleEndian(RandomNumberGenerator.GetBytes(sizeof(ulong)));
        (NodeId member, incarnation) = options.TestHooks?.NewIdentity ?? (options.UsesDiscovery ? GenerateNodeId() : options.NodeId, incarnation);
        NodeIdentity identity = new(options.ClusterId, member, incarnation);
        IdentityFile.Create(_root, identity);
        return identity;
    }

    /// <summary>Checks that this member's log is at the configured location, or may be put there. No log is changed.</summary>
    /// <param name="options">The options that specify the location.</param>
    /// <exception cref="RaftKvException">The log is missing, or another member's log is there.</exception>
    public void OpenLogLocation(RaftNodeOptions options)
    {
        NodeIdentity? identity = Identity;
        if (options.OpenLog is null)
            _logDirectory = LogDirectory.Open(_root, identity, options.LogDirectory);
        else
            _customLogStore = CustomLogStoreHandle.Open(_root, identity, options);
    }

    /// <summary>Decides about a lost log or identity, whose absence would look like a first start. Call it before anything is created.</summary>
    /// <param name="otherMembers">The number of other members that could readmit this member.</param>
    /// <exception cref="RaftKvException">A file is lost, and cannot be repaired. Nothing was changed.</exception>
    public StartPlan PlanLog(int otherMembers)
    {
        NodeIdentity? identity = Identity;
        // Opening a custom log store has already checked that it holds the recorded log.
        StartPlan plan = StartPolicy.PlanLog(StartFactReader.RecordedLogPlace(identity) == LogPlace.CustomStore
            ? new LogFacts(LogCondition.Present, otherMembers)
            : StartFactReader.ReadLog(_root, CurrentLogFolder(identity), otherMembers) with { MovesToCustomStore = _customLogStore is not null });
        return plan.IsRefusal ? throw StartRefusals.ForLog(plan.Reason, _root, CurrentLogFolder(identity)) : plan;
    }

    /// <summary>Treats a lost log like an unreadable one, so that its groups wait to be readmitted.</summary>
    public void RecordLostLog() => MarkerFile.Create(CurrentLogFolder(Identity), OpenedLog.LostLogFileName);

    /// <summary>Moves the log to the location that <see cref="OpenLogLocation"/> has checked, and records that location.</summary>
    public void RelocateLog(NodeIdentity identity, WalOptions options)
    {
        _identity = null;
        _logDirectory?.MigrateAndRecordLocation(identity, options);
        _customLogStore?.MigrateAndRecordLocation(identity);
    }

    /// <summary>Opens the log for a starting member, after <see cref="RelocateLog"/>. The caller closes the log before this directory.</summary>
    public OpenedLog OpenLog(WalOptions options, int peerCount, long incarnationEpoch) =>
        _customLogStore is null
            ? OpenedLog.Open(_logDirectory!.LogFolder, options, peerCount, incarnationEpoch)
            : OpenedLog.Of(_customLogStore.OpenLog(), peerCount, incarnationEpoch);

    /// <summary>
    /// Opens the log at its current location with all intact records, so that damage that was already repaired does not fail the call.
    /// </summary>
    /// <exception cref="RaftKvException">The log is lost.</exception>
    public WriteAheadLog OpenLogAtCurrentLocation()
    {
        _ = PlanLog(otherMembers: 0);
        NodeIdentity? identity = Identity;
        // What an interrupted move has left in wal would look like a part of the log once the log has changed.
        if (StartFactReader.RecordedLogPlace(identity) == LogPlace.OtherFolder)
            _logDirectory!.DeleteCopyInDataDirectory();
        WalOptions options = new() { KeepWhatFollowsDamage = true, MarksCloseWithoutWrites = false };
        try
        {
            return identity?.ExternalLogLocation is not null && _customLogStore is not null
                ? _customLogStore.OpenLog()
                : WriteAheadLog.OpenUnguarded(CurrentLogFolder(identity), options);
        }
        catch (Storage.StorageCorruptException damage)
        {
            throw new RaftKvException(
                $"The log of the member in {_root.Path} cannot be read: {damage.Message}. {NodeErrorFactory.LostFilesAdvice}",
                WriteOutcome.NotApplied, null, damage)
            { Error = RaftKvError.Storage };
        }
    }

    /// <summary>Returns the check that a running member's files still exist, or null if they are not on a real disk.</summary>
    /// <param name="log">The result of <see cref="OpenLog"/>.</param>
    /// <param name="listStateFiles">Returns the paths of the files that the state machines keep open.</param>
    public DeletedFileDetector? CreateDeletedFileDetector(WriteAheadLog log, Func<IEnumerable<string>> listStateFiles)
    {
        if (_root is not OsDirectory)
            return null;
        string logPath = _customLogStore?.FolderPath ?? _logDirectory!.LogFolder.Path;
        // Older segments are left out. If one is deleted, the next checkpoints make up for it, which a stopped member could not do.
        string[] ListSegments() => log.BuiltInLog is { } segments ? [Path.Combine(logPath, segments.CurrentSegmentName)] : [];
        return new DeletedFileDetector(
            [_root.Path, logPath], () => [Path.Combine(_root.Path, IdentityFile.FileName), .. ListSegments(), .. listStateFiles()]);
    }

    /// <summary>Opens the directory of a group's state machine. The state machine owns it, and outlives the node.</summary>
    public IStorageDirectory OpenStateMachineDirectory(GroupId group)
    {
        if (group == default)
            return _root.OpenDirectory(DataDirectoryNames.StoreFolder);
        using IStorageDirectory groupsFolder = _root.OpenDirectory(DataDirectoryNames.GroupsFolder);
        return groupsFolder.OpenDirectory(group.ToString());
    }

    /// <summary>Whether a group's state machine has any files.</summary>
    public bool HasStateMachineFiles(GroupId group, bool includesSubfolders)
    {
        using IStorageDirectory stateMachineDirectory = OpenStateMachineDirectory(group);
        return includesSubfolders ? StateFolderTree.FilePaths(stateMachineDirectory).Any() : stateMachineDirectory.List().Count > 0;
    }

    /// <summary>Deletes the files of a group's state machine, which must not be open.</summary>
    public void DeleteStateMachineFiles(GroupId group, bool includesSubfolders)
    {
        using IStorageDirectory stateMachineDirectory = OpenStateMachineDirectory(group);
        foreach (IStorageDirectory folder in includesSubfolders ? StateFolderTree.Walk(stateMachineDirectory) : [stateMachineDirectory])
            DeleteAllFiles(folder);
        InitialStateMarker.Delete(Root, group);
    }

    /// <summary>Deletes every file of a directory, durably.</summary>
    public static void DeleteAllFiles(IStorageDirectory directory) => directory.DeleteMatchingDurably(static _ => true);

    public void Dispose()
    {
        _logDirectory?.Dispose();
        _customLogStore?.Dispose();
        _defaultLogFolder?.Dispose();
        _directoryLock.Dispose();
        if (_ownsRoot)
            _root.Dispose();
    }

    // The built-in log stays in the folder wal until the identity records another location.
    private IStorageDirectory CurrentLogFolder(NodeIdentity? identity) => identity?.ExternalLogLocation is null
        ? _defaultLogFolder ??= _root.OpenDirectory(LogDirectory.DefaultFolderName)
        : _logDirectory!.LogFolder;

    // Twelve digits are readable, fit a JavaScript number, and collide in about one of 10^8 clusters of 100 members.
    private static NodeId GenerateNodeId() =>
        new((RandomNumberGenerator.GetInt32(100_000, 1_000_000) * 1_000_000L) + RandomNumberGenerator.GetInt32(1_000_000));
}

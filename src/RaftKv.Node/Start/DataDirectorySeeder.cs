using System.Globalization;
using System.Text;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>
/// Creates a member's directory from existing state, so that each group's log begins after that group's state. Writing the identity is the commit
/// point. Before it, the directory has no member, and a new call starts over. After it, the member can start, and finishes moving its log if
/// necessary. Until it does, a new call still starts over if the last one did not return.
/// </summary>
internal static class DataDirectorySeeder
{
    // Marks a directory without an identity as the remains of an interrupted call. It lists the groups that may have files, one ID per line.
    private const string IncompleteMarkerFileName = DataDirectoryNames.IncompleteRestoreMarker;

    // Begins a line of that marker with the incarnation of a reverted identity, whose log may have been moved out of the directory.
    private const string RevertedIncarnationPrefix = "reverted ";

    // An empty file that stays. It tells a cluster that was restored on purpose from one that was bootstrapped by accident.
    private const string SeededMarkerFileName = "restored";

    private static readonly string[] IgnoredFiles =
        [DataDirectoryNames.LockFile, DataDirectoryNames.GitIgnoreFile, IncompleteMarkerFileName, IdentityFile.TemporaryFileName];

    /// <summary>Whether a directory was created from existing state. False if an earlier release did that.</summary>
    public static bool WasSeeded(IStorageDirectory root) => root.Exists(SeededMarkerFileName);

    /// <summary>Creates the directory's content.</summary>
    /// <param name="directory">The directory, locked.</param>
    /// <param name="options">The options of the member that will own it.</param>
    /// <param name="groups">The initial groups, without duplicates.</param>
    /// <exception cref="RaftKvException">The directory contains something that must not be overwritten.</exception>
    public static void Seed(DataDirectory directory, RaftNodeOptions options, IReadOnlyCollection<FoundedGroup> groups)
    {
        IStorageDirectory root = directory.Root;
        Configuration[] configurations =
        [
            .. groups.Select(group => InitialConfigurationFactory.Create(group, options)),
        ];
        // A custom log store cannot be emptied again.
        if (root.Exists(IncompleteMarkerFileName) && options.OpenLog is null)
            RevertIfUnused(root);
        RequireNoMember(root);
        if (options.LogDirectory is { } logPath && ReadRevertedIncarnation(root) is { } incarnation)
            LogDirectory.DeleteIfOwnedBy(root, logPath, incarnation);
        directory.OpenLogLocation(options);
        // The log is created here and moved afterwards, so that an interrupted call leaves nothing elsewhere.
        using IStorageDirectory logFolder = root.OpenDirectory(LogDirectory.DefaultFolderName);
        PrepareDirectory(directory, logFolder, groups);
        using (WriteAheadLog log = WriteAheadLog.OpenUnguarded(logFolder, options.TestHooks?.Intercept(new WalOptions()) ?? new WalOptions()))
        {
            foreach ((FoundedGroup group, Configuration configuration) in groups.Zip(configurations))
            {
                using IStorageDirectory stateFolder = directory.OpenStateMachineDirectory(group.Group);
                NewClusterLogWriter logWriter = new EntryStore(log, group.Group, configuration).NewClusterWriter;
                LogPosition position = group.PlaceState(stateFolder);
                bool hasState = position.Index > LogIndex.Zero || InitialStateMarker.HasStateFiles(root, group.Group);
                if (hasState && position.Index == LogIndex.Zero && group.Backup is not { EqualsNewState: true })
                    InitialStateMarker.Create(root, group.Group);
                OriginMarkers.Create(root, group.Group, OriginOf(group, position, hasState));
                logWriter.StartLogAfter(position);
                if (group.Follows?.Invoke() is { } importedLog)
                    logWriter.AppendImportedLog(importedLog);
            }
        }
        OriginMarkers.CreateDefault(root);
        MarkerFile.Create(root, SeededMarkerFileName);
        NodeIdentity identity = directory.GetOrCreateIdentity(options);
        LostLogGuard.RecordLogCreated(root);
        directory.RelocateLog(identity, new WalOptions());
        MarkFinished(root);
    }

    /// <summary>Keeps any later call from starting over in a directory that has an identity.</summary>
    public static void MarkFinished(IStorageDirectory root)
    {
        if (root.Exists(IncompleteMarkerFileName))
            root.DeleteMatchingDurably(static name => name == IncompleteMarkerFileName);
    }

    /// <summary>Rejects a directory that holds a member or other files. The remains of an interrupted call are accepted.</summary>
    /// <exception cref="RaftKvException">The directory is not empty.</exception>
    public static void RequireNoMember(IStorageDirectory root)
    {
        if (IdentityFile.Read(root) is { } storedIdentity)
        {
            throw DirectoryErrors.WrongDirectory(
                $"The directory {root.Path} already belongs to node {storedIdentity.NodeId} of cluster {storedIdentity.ClusterId}."
                + (WasSeeded(root) && !StateFileLocator.IsStateInFolder(root, default)
                    ? " An earlier restore is complete there. Start the member to use its data, or restore into an empty directory."
                    : ""));
        }
        if (root.List().Except(IgnoredFiles).Any(name => !IsCreatedBySeeding(name) || !root.Exists(IncompleteMarkerFileName)))
            throw NotEmptyError(root);
    }

    /// <summary>Turns a locked directory back into an unfinished one, if no member has run on it since it was seeded.</summary>
    public static void RevertIfUnused(IStorageDirectory root)
    {
        if (!WasSeeded(root) || StateFileLocator.IsStateInFolder(root, default) || IdentityFile.Read(root) is not { } identity
            || StartFactReader.RecordedLogPlace(identity) == LogPlace.CustomStore)
            return;
        using IStorageDirectory logFolder = LogDirectory.RecordedPath(root, identity) is { } logPath
            ? LogDirectory.OpenForReading(root, logPath)
            : root.OpenDirectory(LogDirectory.DefaultFolderName);
        WalVerification log = WalInspector.Verify(logFolder);
        // A member that has run has voted or received entries. If it has released them since, its configuration records the members' disks.
        bool IsUnused(WalGroupInfo group) => PersistedGroupState.Decode(log.GroupStates[group.Group].Span) is { } state
            && state.HardState.VotedFor == NodeId.None && group.LastIndex <= state.LogBasePosition.Index.Value
            && state.BaseConfiguration.Incarnations.IsEmpty;
        if (!log.IsSound || log.Groups.Count == 0 || !log.Groups.All(IsUnused))
            return;
        WriteMarker(root, log.Groups.Select(static group => new GroupId(group.Group)), $"{RevertedIncarnationPrefix}{identity.Incarnation}\n");
        root.DeleteMatchingDurably(static name => name == LostLogGuard.MarkerFileName);
        root.DeleteMatchingDurably(static name => name == IdentityFile.FileName);
    }

    /// <summary>Whether a directory's creation has failed or was interrupted. A member would start there without its state.</summary>
    public static bool IsUnfinished(IStorageDirectory root) => root.Exists(IncompleteMarkerFileName) && !root.Exists(IdentityFile.FileName);

    private static GroupOrigin OriginOf(FoundedGroup group, LogPosition position, bool hasState) =>
        group is { Follows: not null, GetRestoredRevision: null } ? GroupOrigin.Takeover
        : group is { IsTakeover: true, GetRestoredRevision: { } getRevision } ? GroupOrigin.OfRestoredTakeover(getRevision())
        : !hasState ? GroupOrigin.Empty
        : GroupOrigin.OfState(position, group.GetRestoredRevision?.Invoke());

    private static bool IsCreatedBySeeding(string fileName) =>
        fileName == SeededMarkerFileName || fileName.StartsWith(InitialStateMarker.Prefix, StringComparison.Ordinal)
        || fileName.StartsWith(OriginMarkers.Prefix, StringComparison.Ordinal);

    // Deletes only what an interrupted call has left, and writes the marker for this call.
    private static void PrepareDirectory(DataDirectory directory, IStorageDirectory logFolder, IReadOnlyCollection<FoundedGroup> groups)
    {
        IStorageDirectory root = directory.Root;
        // Unless the state comes from a backup, a subfolder may hold the only copy of a database that the caller is adopting.
        bool includesSubfolders = groups.All(static group => group.Backup is not null);
        if (root.Exists(IncompleteMarkerFileName))
        {
            DataDirectory.DeleteAllFiles(logFolder);
            foreach (GroupId group in ReadGroupsFromMarker(root))
                directory.DeleteStateMachineFiles(group, includesSubfolders);
            root.DeleteMatchingDurably(IsCreatedBySeeding);
        }
        if (logFolder.List().Count > 0 || groups.Any(group => directory.HasStateMachineFiles(group.Group, includesSubfolders)))
            throw NotEmptyError(root);
        WriteMarker(root, groups.Select(static group => group.Group));
    }

    private static void WriteMarker(IStorageDirectory root, IEnumerable<GroupId> groups, string lastLine = "") => AtomicFileWriter.Write(
        root, IdentityFile.TemporaryFileName, IncompleteMarkerFileName,
        Encoding.ASCII.GetBytes(string.Concat(groups.Select(group => $"{group}\n")) + lastLine), overwrite: true);

    // No state is placed before the marker is durable, so an incomplete last line can be ignored.
    private static string[] ReadMarkerLines(IStorageDirectory root)
    {
        if (!root.Exists(IncompleteMarkerFileName))
            return [];
        using IStorageFile marker = root.Open(IncompleteMarkerFileName);
        byte[] bytes = new byte[marker.Length];
        marker.ReadExactly(0, bytes);
        return Encoding.ASCII.GetString(bytes).Split('\n')[..^1];
    }

    private static ulong? ReadRevertedIncarnation(IStorageDirectory root) =>
        ReadMarkerLines(root) is [.., var line] && line.StartsWith(RevertedIncarnationPrefix, StringComparison.Ordinal)
        && ulong.TryParse(line.AsSpan(RevertedIncarnationPrefix.Length), NumberStyles.None, CultureInfo.InvariantCulture, out ulong incarnation)
            ? incarnation
            : null;

    private static IEnumerable<GroupId> ReadGroupsFromMarker(IStorageDirectory root)
    {
        foreach (string line in ReadMarkerLines(root))
        {
            if (long.TryParse(line, NumberStyles.None, CultureInfo.InvariantCulture, out long group))
                yield return new GroupId(group);
        }
    }

    private static RaftKvException NotEmptyError(IStorageDirectory root) =>
        DirectoryErrors.WrongDirectory($"The directory {root.Path} is not empty.");
}

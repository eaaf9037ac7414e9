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
/// point. Before it, the directory has no member, and a new call starts over.
/// </summary>
internal static class DataDirectorySeeder
{
    // Marks a directory without an identity as the remains of an interrupted call. It lists the groups that may have files, one ID per line.
    private const string IncompleteMarkerFileName = DataDirectoryNames.IncompleteRestoreMarker;

    private static readonly string[] IgnoredFiles = [DataDirectoryNames.LockFile, IncompleteMarkerFileName, IdentityFile.TemporaryFileName];

    /// <summary>Creates the directory's content.</summary>
    /// <param name="directory">The directory, locked.</param>
    /// <param name="options">The options of the member that will own it.</param>
    /// <param name="groups">The initial groups, without duplicates.</param>
    /// <exception cref="RaftKvException">The directory contains something that must not be overwritten.</exception>
    public static void Seed(DataDirectory directory, RaftNodeOptions options, IReadOnlyCollection<FoundedGroup> groups)
    {
        IStorageDirectory root = directory.Root;
        if (IdentityFile.Read(root) is { } storedIdentity)
            throw DirectoryOccupiedError(
                $"The directory {root.Path} already belongs to node {storedIdentity.NodeId} of cluster {storedIdentity.ClusterId}.");
        Configuration[] configurations =
        [
            .. groups.Select(group => InitialConfigurationFactory.Create(group, options)),
        ];
        directory.OpenLogLocation(options);
        // The log is created here and moved afterwards, so that an interrupted call leaves nothing elsewhere.
        using IStorageDirectory logFolder = root.OpenDirectory(LogDirectory.DefaultFolderName);
        PrepareDirectory(directory, logFolder, groups);
        using (WriteAheadLog log = WriteAheadLog.Open(logFolder, new WalOptions()))
        {
            foreach ((FoundedGroup group, Configuration configuration) in groups.Zip(configurations))
            {
                using IStorageDirectory stateFolder = directory.OpenStateMachineDirectory(group.Group);
                NewClusterLogWriter logWriter = new EntryStore(log, group.Group, configuration).NewClusterWriter;
                logWriter.StartLogAfter(group.PlaceState(stateFolder));
                if (group.Follows?.Invoke() is { } importedLog)
                    logWriter.AppendImportedLog(importedLog);
            }
        }
        NodeIdentity identity = directory.GetOrCreateIdentity(options);
        root.Delete(IncompleteMarkerFileName);
        root.Flush();
        LostLogGuard.RecordLogCreated(root);
        directory.RelocateLog(identity, new WalOptions());
    }

    /// <summary>Rejects a directory whose creation failed or was interrupted, because a member would start there without its state.</summary>
    /// <exception cref="RaftKvException">The directory is unfinished.</exception>
    public static void RequireSeedingFinished(IStorageDirectory root)
    {
        if (root.Exists(IncompleteMarkerFileName) && !root.Exists(IdentityFile.FileName))
        {
            throw DirectoryOccupiedError(
                $"A restore into {root.Path} has failed or was interrupted. Repeat it, or delete the directory to start empty.");
        }
    }

    // Deletes only what an interrupted call has left, and writes the marker for this call.
    private static void PrepareDirectory(DataDirectory directory, IStorageDirectory logFolder, IReadOnlyCollection<FoundedGroup> groups)
    {
        IStorageDirectory root = directory.Root;
        if (root.Exists(IncompleteMarkerFileName))
        {
            DataDirectory.DeleteAllFiles(logFolder);
            foreach (GroupId group in ReadGroupsFromMarker(root))
                directory.DeleteStateMachineFiles(group);
            root.Delete(IncompleteMarkerFileName);
        }
        if (root.List().Except(IgnoredFiles).Any() || logFolder.List().Count > 0 || groups.Any(group => directory.HasStateMachineFiles(group.Group)))
            throw DirectoryOccupiedError($"The directory {root.Path} is not empty.");
        using (IStorageFile marker = root.Create(IncompleteMarkerFileName))
        {
            marker.Write(0, Encoding.ASCII.GetBytes(string.Concat(groups.Select(group => $"{group.Group}\n"))));
            marker.Flush();
        }
        root.Flush();
    }

    // No state is placed before the marker is durable, so an incomplete last line can be ignored.
    private static IEnumerable<GroupId> ReadGroupsFromMarker(IStorageDirectory root)
    {
        using IStorageFile marker = root.Open(IncompleteMarkerFileName);
        byte[] bytes = new byte[marker.Length];
        marker.ReadExactly(0, bytes);
        foreach (string line in Encoding.ASCII.GetString(bytes).Split('\n')[..^1])
        {
            if (long.TryParse(line, NumberStyles.None, CultureInfo.InvariantCulture, out long group))
                yield return new GroupId(group);
        }
    }

    private static RaftKvException DirectoryOccupiedError(string message) =>
        new(message, WriteOutcome.NotApplied) { Error = RaftKvError.WrongDirectory };
}

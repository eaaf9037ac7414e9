using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node;

/// <summary>
/// Disaster recovery on the data directories of stopped members. Each call locks the directory and is atomic, even if the process crashes.
/// </summary>
public static class ClusterRecovery
{
    /// <summary>
    /// Turns one surviving member into a new cluster with a new name. Use this when the quorum is lost permanently. The member keeps its data, ID,
    /// address and disk identity, and becomes the only voter in a later term.
    /// </summary>
    /// <param name="dataDirectory">The member's directory.</param>
    /// <param name="newClusterId">
    /// The new cluster's name, which must differ from the old one. Members reject connections from other clusters, so the name keeps the old members
    /// out. Start the survivor with it, and never give it to a member of the old cluster.
    /// </param>
    /// <param name="machineApplied">
    /// Returns the last applied entry of a group's state machine, given its directory, to verify that it fits the log. If it is null, only the
    /// library's own state machines are verified. Any other then fails the call only if it stopped while it was installing a snapshot.
    /// </param>
    /// <remarks>
    /// The whole log takes effect, including entries that this member did not know to be committed. They may contain acknowledged writes, because a
    /// follower learns of commits late, and also writes that were never acknowledged. etcd's <c>--force-new-cluster</c> drops those entries instead.
    /// Writes that this member never received are lost, even if they were acknowledged.
    /// <para>
    /// Force only one member, and let the others join it with empty directories: two forced members are two clusters. An interrupted call can be
    /// repeated with the same name.
    /// </para>
    /// </remarks>
    /// <returns>The old and the new state of the directory.</returns>
    /// <exception cref="RaftKvException">
    /// Nothing was changed. <see cref="RaftKvError.DirectoryLocked"/>: the member is running. <see cref="RaftKvError.InvalidOptions"/>: the name is
    /// invalid or unchanged. <see cref="RaftKvError.WrongDirectory"/>: this is not a member's directory, or the member stores no data.
    /// <see cref="RaftKvError.Storage"/>: a file is damaged, and the message includes where.
    /// </exception>
    public static ForcedCluster ForceNewCluster(
        string dataDirectory, string newClusterId, Func<GroupId, IStorageDirectory, LogPosition>? machineApplied = null)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(dataDirectory);
        return ForceNewCluster(new RaftNodeOptions { DataDirectory = dataDirectory }, usesRecordedLog: true, newClusterId, machineApplied);
    }

    /// <summary>Forces a new cluster in a directory object. The caller still owns the object.</summary>
    /// <inheritdoc cref="ForceNewCluster(string, string, Func{GroupId, IStorageDirectory, LogPosition}?)"/>
    public static ForcedCluster ForceNewCluster(
        IStorageDirectory storage, string newClusterId, Func<GroupId, IStorageDirectory, LogPosition>? machineApplied = null)
    {
        ArgumentNullException.ThrowIfNull(storage);
        return ForceNewCluster(new RaftNodeOptions { Storage = storage }, usesRecordedLog: true, newClusterId, machineApplied);
    }

    /// <summary>Forces a new cluster in the data directory and log that the options specify.</summary>
    /// <param name="options">The member's options. Only the locations of the data and the log are used.</param>
    /// <param name="newClusterId">The new cluster's name, which must differ from the old one.</param>
    /// <param name="machineApplied">Returns the last applied entry of a group's state machine. May be null.</param>
    /// <inheritdoc cref="ForceNewCluster(string, string, Func{GroupId, IStorageDirectory, LogPosition}?)"/>
    public static ForcedCluster ForceNewCluster(
        RaftNodeOptions options, string newClusterId, Func<GroupId, IStorageDirectory, LogPosition>? machineApplied)
    {
        ArgumentNullException.ThrowIfNull(options);
        if (NodeOptionsValidator.DirectoryOptionErrors(options).FirstOrDefault() is { } error)
            throw InvalidOptionsError(error);
        return ForceNewCluster(options, usesRecordedLog: false, newClusterId, machineApplied);
    }

    /// <summary>Finds the files of a member's log, for tools that read them. It does not lock the data directory or change the log.</summary>
    /// <param name="dataDirectory">The member's directory.</param>
    /// <param name="logDirectory">The member's <see cref="MemberOptionsBase.LogDirectory"/>, or null for the one that it last used.</param>
    /// <returns>The full path of the directory with the segments, or null if the member uses a custom log store.</returns>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.WrongDirectory"/>: the log is missing or belongs to another member, or the data directory is a copy and no log
    /// directory was specified.
    /// </exception>
    public static string? FindLogDirectory(string dataDirectory, string? logDirectory)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(dataDirectory);
        return StorageExceptionTranslator.Run(() =>
        {
            using IStorageDirectory root = OsDirectory.OpenReadOnly(dataDirectory);
            NodeIdentity? identity = IdentityFile.Read(root);
            if (!Directory.Exists(dataDirectory))
                throw NotMemberDirectoryError(dataDirectory);
            if (identity?.ExternalLogLocation?.CustomStoreLogIdentity is not null)
                return null;
            string? path = identity?.ExternalLogLocation is null ? null : logDirectory ?? LogDirectory.RecordedPath(root, identity);
            using LogDirectory openedDirectory = LogDirectory.Open(root, identity, path);
            return openedDirectory.LogFolder.Path;
        });
    }

    /// <summary>
    /// Prepares one member's directory to bootstrap a cluster from existing state, such as a backup. With
    /// <see cref="RaftNodeOptions.Members"/>, prepare every member from the same state and with the same list. With
    /// <see cref="MemberOptionsBase.Peers"/>, prepare only one replica and start it first, because each prepared replica is a cluster of its own.
    /// This overload is for a <see cref="RaftNode"/>, which runs group 0.
    /// </summary>
    /// <param name="options">
    /// The member's ID, cluster name, members and directory. Use a new cluster name if members of the old cluster may still run.
    /// </param>
    /// <param name="placeState">
    /// Writes the state machine's files durably into the given directory, and returns the position of the last command that they include. The
    /// position must be the same on all members.
    /// </param>
    /// <remarks>
    /// An interrupted call can be repeated. The member can start only after a call has returned.
    /// <para>
    /// Members that join later get the state as a snapshot, which requires <see cref="ISnapshotMachine"/>. If the state has no position yet, store
    /// term 1 and index 1 in it, and return that. With files at <see cref="LogPosition.Zero"/>, new members are refused until the first command.
    /// </para>
    /// </remarks>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.WrongDirectory"/>: the directory is not empty, and was not changed. <see cref="RaftKvError.DirectoryLocked"/>: a member
    /// is running in it. <see cref="RaftKvError.InvalidOptions"/> or <see cref="RaftKvError.Storage"/>: see the message.
    /// </exception>
    public static void Found(RaftNodeOptions options, Func<IStorageDirectory, LogPosition> placeState)
    {
        ArgumentNullException.ThrowIfNull(placeState);
        Found(options, [new FoundedGroup(default, [], placeState)]);
    }

    /// <summary>
    /// Prepares the directory of a <see cref="NodeHost"/> to bootstrap several groups, each from its own state. Groups that are not listed start
    /// empty.
    /// </summary>
    /// <param name="options">
    /// The host's ID, cluster name, members and directory. Use a new cluster name if members of the old cluster may still run.
    /// </param>
    /// <param name="groups">The groups that this host runs from the start: at least one, and each only once.</param>
    /// <remarks>An interrupted call can be repeated. The host can open only after a call has returned.</remarks>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.WrongDirectory"/>: the directory is not empty, and was not changed. <see cref="RaftKvError.DirectoryLocked"/>: a member
    /// is running in it. <see cref="RaftKvError.InvalidOptions"/> or <see cref="RaftKvError.Storage"/>: see the message.
    /// </exception>
    public static void Found(RaftNodeOptions options, IReadOnlyCollection<FoundedGroup> groups)
    {
        NodeOptionsValidator.ThrowIfInvalid(options, isOffline: true);
        ArgumentNullException.ThrowIfNull(groups);
        if (groups.Count == 0)
            throw InvalidOptionsError("At least one group is required to bootstrap a cluster from existing state.");
        if (groups.CountBy(group => group.Group).FirstOrDefault(count => count.Value > 1) is { Value: > 1 } duplicate)
            throw InvalidOptionsError($"Group {duplicate.Key} is listed {duplicate.Value} times.");
        foreach (FoundedGroup group in groups)
            group.RequireSupportedFormat(options.SupportedLogFormats);

        // Ignore Peers: with discovery, the state is restored on one replica only, and the other replicas join it.
        options = options.WithoutDiscovery();
        if (options.WaitsToJoin)
            throw InvalidOptionsError("A member that joins a cluster gets its state from that cluster, and cannot bootstrap a new cluster.");
        StorageExceptionTranslator.Run(() =>
        {
            // Only a takeover, which continues etcd's log, may write beside the files of etcd.
            if (options.Storage is null)
                ForeignDataDirectoryGuard.ThrowIfServerData(options.DataDirectory!, allowsEtcdData: groups.All(group => group.Follows is not null));
            IStorageDirectory root = options.Storage ?? OsDirectory.Open(options.DataDirectory!);
            using DataDirectory directory = DataDirectory.LockWithoutVerifying(root, ownsRoot: options.Storage is null);
            DataDirectorySeeder.Seed(directory, options, groups);
            return directory;
        });
    }

    /// <summary>
    /// Prepares one member's empty directory to bootstrap a cluster from a backup that <see cref="RaftNode.BackupAsync"/> wrote. Restore the same
    /// backup on each of the <see cref="RaftNodeOptions.Members"/>. With <see cref="MemberOptionsBase.Peers"/>, restore only one replica and start it
    /// first. For the groups of a <see cref="NodeHost"/>, use <see cref="FoundedGroup.FromBackup"/>.
    /// </summary>
    /// <param name="options">The options that the member will start with. Use a new cluster name if members of the old cluster may still run.</param>
    /// <param name="backup">The backup, from the stream's position to its end. The stream must seek, and is not closed.</param>
    /// <param name="openMachine">Opens a new state machine in the given directory. It receives the backup, and is then disposed of.</param>
    /// <remarks>
    /// The backup is verified before the directory is touched. If the call fails later, the member cannot start until a repeated call has returned.
    /// </remarks>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.Storage"/>: the stream is damaged, incomplete or not a backup of this state machine, or the disk failed.
    /// <see cref="RaftKvError.FormatNotSpoken"/>: this build does not support the backup's format. <see cref="RaftKvError.WrongDirectory"/>: the
    /// directory is not empty. <see cref="RaftKvError.DirectoryLocked"/>: a member is running in it.
    /// </exception>
    public static void Restore(RaftNodeOptions options, Stream backup, Func<IStorageDirectory, ISnapshotMachine> openMachine) =>
        Found(options, [FoundedGroup.FromBackup(default, [], backup, openMachine)]);

    /// <summary>Forces a new cluster.</summary>
    /// <param name="options">The member's options.</param>
    /// <param name="usesRecordedLog">Whether the log is where the member last had it.</param>
    /// <param name="newClusterId">The new cluster's name.</param>
    /// <param name="machineApplied">Returns the last applied entry of a group's state machine.</param>
    /// <param name="beforeCommit">Called once nothing can refuse the operation any longer.</param>
    internal static ForcedCluster ForceNewCluster(
        RaftNodeOptions options, bool usesRecordedLog, string newClusterId, Func<GroupId, IStorageDirectory, LogPosition>? machineApplied = null,
        Action? beforeCommit = null) => StorageExceptionTranslator.Run(() =>
    {
        // Look first, because locking creates a file.
        if (options.Storage is null && !ForeignDataDirectoryGuard.HasFile(options.DataDirectory!, IdentityFile.FileName))
            throw NotMemberDirectoryError(options.DataDirectory!);
        using DataDirectory directory = DataDirectory.LockWithoutVerifying(
            options.Storage ?? OsDirectory.Open(options.DataDirectory!), ownsRoot: options.Storage is null);
        return ForceNewCluster(directory, options, usesRecordedLog, newClusterId, machineApplied, beforeCommit);
    });

    private static ForcedCluster ForceNewCluster(
        DataDirectory directory,
        RaftNodeOptions options,
        bool usesRecordedLog,
        string newClusterId,
        Func<GroupId, IStorageDirectory, LogPosition>? machineApplied,
        Action? beforeCommit)
    {
        IStorageDirectory root = directory.Root;
        if (!NodeOptionsValidator.IsValidClusterId(newClusterId))
            throw InvalidOptionsError("The new cluster's name must be 1 to 64 printable ASCII characters without spaces.");
        NodeIdentity latestIdentity = IdentityFile.ReadLatest(root) ?? throw NotMemberDirectoryError(root.Path);
        directory.OpenLogLocation(usesRecordedLog ? new RaftNodeOptions { LogDirectory = LogDirectory.RecordedPath(root, latestIdentity) } : options);
        DirectoryFacts facts = StartFactReader.ReadDirectory(root, options);
        string oldClusterId = IdentityFile.Read(root)?.ClusterId ?? newClusterId;
        ForceNewClusterOperation.ResumeIfInterrupted(directory, facts, options);
        if (facts.HasUnfinishedForce && latestIdentity.ClusterId == newClusterId)
            return CreateResult(oldClusterId, latestIdentity, []);
        NodeIdentity currentIdentity = IdentityFile.Read(root)!;
        if (currentIdentity.ClusterId == newClusterId)
        {
            throw InvalidOptionsError(
                $"The directory {root.Path} already belongs to cluster {newClusterId}. If you have forced that cluster, start the member. Otherwise "
                + "the new cluster needs another name.");
        }
        using WriteAheadLog log = directory.OpenLogAtCurrentLocation();
        ForceNewClusterOperation operation = new(directory, log, currentIdentity.NodeId, options);
        List<ForceNewClusterOperation.GroupInspection> inspections = operation.InspectGroups(machineApplied);
        if (inspections.TrueForAll(inspection => inspection.SkipReason is not null))
        {
            string reason = inspections.Count == 0 ? "has never run" : inspections[0].SkipReason!;
            throw DirectoryErrors.WrongDirectory($"Member {currentIdentity.NodeId} in {root.Path} cannot form a new cluster alone: it {reason}.");
        }
        NodeIdentity newIdentity = currentIdentity with { ClusterId = newClusterId };
        beforeCommit?.Invoke();
        operation.MoveToNewCluster(newIdentity, inspections);
        return CreateResult(currentIdentity.ClusterId, newIdentity, inspections);
    }

    private static ForcedCluster CreateResult(
        string oldClusterId, NodeIdentity newIdentity, IReadOnlyList<ForceNewClusterOperation.GroupInspection> inspections) => new()
    {
        OldClusterId = oldClusterId,
        NewClusterId = newIdentity.ClusterId,
        NodeId = newIdentity.NodeId,
        Groups = [.. inspections.Where(inspection => inspection.SkipReason is null)
            .Select(inspection => new ForcedGroup(inspection.Group, inspection.RestoredState.Last, inspection.RestoredState.HardState.Commit))],
        GroupsWithRaisedRevision = [.. inspections.Where(inspection => inspection.RaisesRevision).Select(inspection => inspection.Group)],
        GroupsLeft = [.. inspections.Where(inspection => inspection.SkipReason is not null).Select(inspection => inspection.Group)],
    };

    private static RaftKvException NotMemberDirectoryError(string path) => DirectoryErrors.WrongDirectory(
        $"The directory {path} is not a member's data directory, or has lost the file {IdentityFile.FileName}. Correct the path, or put that file "
        + $"back. If it is lost, use another survivor or a backup. {NodeErrorFactory.SalvageAdvice}");

    private static RaftKvException InvalidOptionsError(string message) =>
        new(message, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
}

using RaftKv.Backups;
using RaftKv.Commands;
using RaftKv.Encryption;
using RaftKv.Images;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv;

/// <summary>Disaster recovery for a cluster that has permanently lost its quorum. The methods work on the directories of stopped members.</summary>
public static class StoreRecovery
{
    /// <summary>The default revision increase of <see cref="Restore"/>. It is chosen to exceed the number of writes after any backup.</summary>
    public const long RevisionBump = 1_000_000_000;

    private const string PartialCopyReason =
        "it holds only a part of another backup, because it was copied while its cluster was being restored. Restore that backup instead";

    private const int BufferBytes = 1024 * 1024;
    private const int EtcdMagicOffset = 16;

    // A small cache is enough, because the store is opened only to read or update its metadata.
    private static readonly MvccOptions SmallCacheOptions = new() { CacheBytes = 1024 * 1024 };

    private static ReadOnlySpan<byte> EtcdMagic => [0xED, 0xDA, 0x0C, 0xED];

    /// <summary>
    /// Turns a surviving member into a new single-member cluster with all of its data. See
    /// <see cref="ClusterRecovery.ForceNewCluster(string, string, Func{GroupId, IStorageDirectory, LogPosition}?)"/>.
    /// </summary>
    /// <param name="dataDirectory">The member's directory.</param>
    /// <param name="newClusterId">The name of the new cluster. It must differ from the old name.</param>
    /// <returns>A description of the old and the new cluster.</returns>
    /// <remarks>
    /// The revision is raised by <see cref="RevisionBump"/>, so that no revision or fencing token of a lost write is issued again. Earlier revisions
    /// count as compacted. If the call is interrupted, repeat it with the same name.
    /// <para>
    /// The state of a group with a custom state machine is left as it is. If the files do not show what a group is, only the overload with
    /// <see cref="KeyValueStoreOptions"/> treats it as a key-value store. The other overloads refuse.
    /// </para>
    /// </remarks>
    /// <exception cref="RaftKvException">
    /// The message gives the reason. The member is still in its old cluster with all its data, unless the disk has failed or is full.
    /// </exception>
    public static ForcedCluster ForceNewCluster(string dataDirectory, string newClusterId)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(dataDirectory);
        return ClusterRecovery.ForceNewCluster(
            ForcedClusterStore.CreateNodeOptions(new() { DataDirectory = dataDirectory }, static _ => null), usesRecordedLog: true, newClusterId);
    }

    /// <summary>Turns the surviving member in a storage directory into a new single-member cluster. The caller disposes the directory.</summary>
    /// <inheritdoc cref="ForceNewCluster(string, string)"/>
    public static ForcedCluster ForceNewCluster(IStorageDirectory storage, string newClusterId)
    {
        ArgumentNullException.ThrowIfNull(storage);
        return ClusterRecovery.ForceNewCluster(
            ForcedClusterStore.CreateNodeOptions(new() { Storage = storage }, static _ => null), usesRecordedLog: true, newClusterId);
    }

    /// <summary>Turns a surviving member into a new single-member cluster. Use this overload if the member has a separate log directory.</summary>
    /// <param name="options">The member's options. Only the locations of the data and the log are used.</param>
    /// <param name="newClusterId">The name of the new cluster. It must differ from the old name.</param>
    /// <param name="acceptDamage">
    /// Whether to continue although some current keys cannot be read, like <c>--accept-damage</c>. They stay unreadable, so run <c>raftkv salvage</c>
    /// afterward. The call still refuses if the log cannot be applied.
    /// </param>
    /// <inheritdoc cref="ForceNewCluster(string, string)"/>
    public static ForcedCluster ForceNewCluster(KeyValueStoreOptions options, string newClusterId, bool acceptDamage = false)
    {
        ArgumentNullException.ThrowIfNull(options);
        return ClusterRecovery.ForceNewCluster(
            ForcedClusterStore.CreateNodeOptions(options, acceptsDamage: acceptDamage), newClusterId, machineApplied: null);
    }

    /// <summary>
    /// Restores a backup from <see cref="KeyValueStore.BackupAsync"/> into the directory of one member of a new cluster. Call it for every member
    /// with the same backup, and then open each member with the options that you passed.
    /// </summary>
    /// <param name="options">
    /// The options that the member will be opened with. Its directory must be empty. If members of the old cluster may still be running, use a new
    /// <see cref="KeyValueStoreOptions.ClusterId"/>.
    /// </param>
    /// <param name="backup">The backup, read to its end.</param>
    /// <param name="revisionBump">
    /// How far to raise the revision above the backup's. Use the same value for all members; the default is <see cref="RevisionBump"/>. Earlier
    /// revisions count as compacted, so a client that saw a revision after the backup gets a <see cref="CompactedException"/> instead of different
    /// data. 0 keeps the backup's revision and history, which is safe only if no client remembers a revision. This corresponds to etcd's
    /// <c>--bump-revision</c> with <c>--mark-compacted</c>.
    /// </param>
    /// <param name="allowPlainFile">
    /// Whether the backup may be unencrypted although <see cref="StoreOptionsBase.BackupEncryptionKey"/> is set. Such a file could be forged.
    /// </param>
    /// <returns>The revision at which the member starts.</returns>
    /// <remarks>If the call is interrupted, repeat it. The member cannot be opened until a call has completed.</remarks>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.WrongDirectory"/>, the directory is not empty, and is unchanged. With <see cref="RaftKvError.Storage"/>, the
    /// backup is damaged, incomplete, encrypted with another key, or an etcd snapshot. Other errors are
    /// <see cref="RaftKvError.DirectoryLocked"/> and <see cref="RaftKvError.InvalidOptions"/>.
    /// </exception>
    public static long Restore(KeyValueStoreOptions options, Stream backup, long revisionBump = RevisionBump, bool allowPlainFile = false)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(backup);
        ArgumentOutOfRangeException.ThrowIfNegative(revisionBump);
        try
        {
            BackupKeyRing keyRing = options.CreateBackupKeyRing();
            DecryptingStream OpenDecryptingStream()
            {
                DecryptingStream content = new(backup, EncryptedBackupFormat.StandaloneBackupName, keyRing, "The backup");
                if (allowPlainFile || !keyRing.Distrusts(content.KeyId))
                    return content;
                content.Dispose();
                throw new InvalidDataException($"it {BackupKeyRing.DescribePlainFile($"pass {nameof(allowPlainFile)}")}");
            }
            if (backup.CanSeek)
            {
                // Refuse a wrong key before the directory changes. Rewind, so that the caller can use the stream again if the directory is refused.
                long startPosition = backup.Position;
                OpenDecryptingStream().Dispose();
                backup.Position = startPosition;
            }
            // After a failure, the directory keeps its bootstrap marker, so that a member cannot start in it with an empty store. Refusing a partial
            // copy adds no marker, because the original backup may have to be restored by a start with the Restore setting.
            bool wasInterrupted = options.DataDirectory is { Length: > 0 } path
                && File.Exists(Path.Combine(path, DataDirectoryNames.IncompleteRestoreMarker));
            return RestoredDirectoryBuilder.Create(options, Import, keepsMarker: failure => wasInterrupted || failure.Message != PartialCopyReason);

            MvccStore Import(IStorageDirectory directory)
            {
                using (DecryptingStream content = OpenDecryptingStream())
                    ImportBackup(content, directory);
                ThrowIfPartiallyRestored(directory);
                return RestoredDirectoryBuilder.FinalizeRestoredStore(MvccStore.OpenUnguarded(directory, SmallCacheOptions), options, revisionBump);
            }
        }
        catch (InvalidDataException corruptionError)
        {
            throw BackupCatalog.CreateRestoreError($"The backup cannot be restored: {corruptionError.Message}.", corruptionError);
        }
    }

    /// <summary>
    /// Creates a member's directory from the data of another Raft-based system with the same data model, such as etcd. Convert each member from its
    /// own data. Together, the converted members replace the old cluster.
    /// </summary>
    /// <param name="options">The options that the member will be opened with. Its directory must be empty.</param>
    /// <param name="learners">The entries of <see cref="KeyValueStoreOptions.Members"/> that are learners. Usually empty.</param>
    /// <param name="fill">
    /// Loads the member's committed data, calls <see cref="StoreLoad.BeginUndecided"/>, and then loads the entries that might not be committed. It
    /// returns the position of the last committed entry and the member's last term.
    /// </param>
    /// <remarks>
    /// If the call is interrupted, repeat it. The member cannot be opened until a call has completed. All acknowledged writes are available as soon
    /// as a quorum of the members is running. The member starts with the newest format. If <see cref="MemberOptionsBase.ActivatesFormats"/> is
    /// off, it starts with the format of RaftKv 0.2, in which values are not packed.
    /// </remarks>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.WrongDirectory"/>, the directory is not empty, and is unchanged. With <see cref="RaftKvError.Storage"/>, the disk
    /// is full or has failed. Other errors are <see cref="RaftKvError.DirectoryLocked"/> and <see cref="RaftKvError.InvalidOptions"/>.
    /// </exception>
    internal static void Found(
        KeyValueStoreOptions options, IReadOnlyCollection<NodeId> learners, Func<StoreLoad, (LogPosition Known, Term Term)> fill) =>
        FoundFromLoad(options, learners, fill, getRestoredRevision: null);

    /// <summary>As <see cref="Found"/>. With a revision, the data is a snapshot, from which all members must start.</summary>
    internal static void FoundFromLoad(
        KeyValueStoreOptions options, IReadOnlyCollection<NodeId> learners, Func<StoreLoad, (LogPosition Known, Term Term)> fill,
        Func<long>? getRestoredRevision, bool isTakeover = false)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(fill);
        FormerLog? formerLog = null;
        // The member starts with this format active. If formats are held back, it must be one that the previous release can read.
        int machineFormat = options.ActivatesFormats ? MachineFormat.Newest : MachineFormat.Fifth;
        FoundedGroup group = new(default, [], directory =>
        {
            using StoreLoad storeLoad = new(directory, machineFormat);
            (LogPosition lastCommitted, Term term) = fill(storeLoad);
            storeLoad.Complete();
            formerLog = new FormerLog(term, storeLoad.UncommittedCommands);
            return lastCommitted;
        })
        {
            Learners = learners,
            Follows = () => formerLog!,
            GetRestoredRevision = getRestoredRevision,
            IsTakeover = isTakeover,
        };
        ClusterRecovery.Found(options.ToNodeOptions(machineFormat), [group]);
    }

    // The copy is verified as a whole before it becomes the store.
    private static void ImportBackup(Stream backup, IStorageDirectory directory)
    {
        using StoreImporter importer = new(directory);
        byte[] buffer = new byte[BufferBytes];
        long offset = 0;
        for (int bytesRead = backup.ReadAtLeast(buffer, buffer.Length, false); bytesRead > 0; bytesRead =
            backup.ReadAtLeast(buffer, buffer.Length, false))
        {
            if (offset == 0 && buffer.AsSpan(EtcdMagicOffset).StartsWith(EtcdMagic))
            {
                throw new RaftKvException(
                    "This is a snapshot in etcd's format (from raftkv snapshot save or etcdctl), not a backup from BackupAsync. "
                    + "Restore it with raftkv snapshot restore FILE --embedded, or with EtcdTakeover.Restore of RaftKv.Etcd.",
                    WriteOutcome.NotApplied)
                { Error = RaftKvError.Storage };
            }
            importer.Write(buffer.AsSpan(0, bytesRead));
            offset += bytesRead;
        }
        importer.FlushAndVerify().Complete();
    }

    private static void ThrowIfPartiallyRestored(IStorageDirectory directory)
    {
        using MvccStore store = MvccStore.OpenUnguarded(directory, SmallCacheOptions);
        if (BackupLoadProgress.IsStoredIn(store))
            throw new InvalidDataException(PartialCopyReason);
    }
}

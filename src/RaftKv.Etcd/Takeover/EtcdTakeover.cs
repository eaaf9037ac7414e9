using Google.Protobuf;
using RaftKv.Backups;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Log;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.Images;
using RaftKv.Node.Start;
using RaftKv.Raft;
using Member = RaftKv.Etcd.Wire.Member;

namespace RaftKv.Etcd.Takeover;

/// <summary>
/// Converts the data directory of a stopped etcd member. It keeps the keys and their history, leases, users, alarms, members and IDs.
/// </summary>
public static class EtcdTakeover
{
    /// <summary>Creates the RaftKv member's directory. The etcd directory is not modified.</summary>
    /// <param name="source">The etcd data directory.</param>
    /// <param name="options">
    /// The options that the member will be opened with. Its ID must be <see cref="EtcdIds.Node"/> of <see cref="EtcdFiles.Log.EtcdLog.NodeId"/>, and
    /// its members must be <see cref="EtcdDirectory.Members"/>.
    /// </param>
    /// <param name="leaseTimeMin">The minimum time to live of a lease in etcd; see <see cref="EtcdApiOptions.LeaseTimeMin"/>.</param>
    /// <param name="progress">Periodically receives the number of key versions converted. May be null.</param>
    /// <remarks>
    /// Convert each member of a cluster from its own directory. When the members start, Raft resolves the entries that only some of them had.
    /// Committed entries are kept, as they would be in etcd.
    /// </remarks>
    /// <exception cref="EtcdFileException">The etcd directory is damaged, or contains unsupported data.</exception>
    /// <exception cref="RaftKvException">The new directory could not be created. See <see cref="StoreRecovery.Found"/>.</exception>
    internal static void Run(EtcdDirectory source, KeyValueStoreOptions options, TimeSpan leaseTimeMin, Action<long>? progress = null) =>
        Load(source, options, leaseTimeMin, progress);

    /// <summary>Creates the member's directory like <see cref="Run"/>, and returns a summary of its content.</summary>
    /// <inheritdoc cref="Run"/>
    /// <returns>The member's state, assuming that its whole log is committed.</returns>
    internal static EtcdSummary Load(EtcdDirectory source, KeyValueStoreOptions options, TimeSpan leaseTimeMin, Action<long>? progress = null)
    {
        ArgumentNullException.ThrowIfNull(source);
        EtcdSummary? summary = null;
        NodeId[] learners = [.. source.Members.Members.Where(member => member.IsLearner).Select(member => EtcdIds.Node(member.Id))];
        long revision = 0;
        Func<long>? getRestoredRevision = HasNeverHadLeader(source) ? () => revision : null;
        StoreRecovery.FoundFromLoad(options, learners, isTakeover: true, getRestoredRevision: getRestoredRevision, fill: storeLoad =>
        {
            new EtcdDatabaseImporter(source.Database, storeLoad).Import(progress);
            EtcdLogReplayer replayer = new(source, storeLoad, leaseTimeMin);
            foreach (EtcdLogEntry entry in source.Entries.TakeWhile(entry => entry.Index <= source.Known))
                replayer.Apply(entry);
            LogPosition committedPosition = ToLogPosition(source.KnownTerm, source.Known);
            storeLoad.SetRecord(committedPosition, EtcdMemberRegistry.RecordName, ToMemberList(source).ToByteArray());
            storeLoad.BeginUndecided(committedPosition);
            foreach (EtcdLogEntry entry in source.Entries.SkipWhile(entry => entry.Index <= source.Known))
                replayer.Apply(entry);
            RecordRestoreIfAny(source, storeLoad);
            revision = storeLoad.Revision;
            summary = new EtcdSummary(
                storeLoad.Revision, storeLoad.GetRecord(AuthStore.RecordName), storeLoad.GetRecord(EtcdMemberRegistry.RecordName))
            {
                StoreBytesUsed = storeLoad.UsedBytes,
            };
            return (committedPosition, new Term((long)Math.Max(source.Log.State.Term, source.Log.LastTerm)));
        });
        return summary!;
    }

    /// <summary>
    /// Restores an etcd snapshot into the directory of one member of a new cluster. For a store's own backup, use
    /// <see cref="StoreRecovery.Restore"/>.
    /// </summary>
    /// <param name="snapshot">The snapshot, opened without revisions to skip.</param>
    /// <param name="options">The options that the member will be opened with. Its directory must be empty.</param>
    /// <param name="revisionBump">How far to raise the revision. Earlier revisions count as compacted. Use the same value for all members.</param>
    /// <returns>The revision at which the member starts.</returns>
    /// <exception cref="EtcdFileException">The snapshot is damaged, is from a newer etcd, or contains unsupported data.</exception>
    /// <exception cref="RaftKvException">The new directory could not be created.</exception>
    public static long Restore(EtcdSnapshotFile snapshot, KeyValueStoreOptions options, long revisionBump = StoreRecovery.RevisionBump)
    {
        ArgumentNullException.ThrowIfNull(snapshot);
        ArgumentOutOfRangeException.ThrowIfNegative(revisionBump);
        EtcdVersions.RequireKnown(snapshot.Database);
        if (options is { Storage: null, DataDirectory: { Length: > 0 } directory })
            StorageExceptionTranslator.Run(() => ForeignDataDirectoryGuard.ThrowIfServerData(directory, allowsEtcdData: false));
        long revision = 0;
        StoreRecovery.FoundFromLoad(options, [], getRestoredRevision: () => revision, fill: storeLoad =>
        {
            new EtcdDatabaseImporter(snapshot.Database, storeLoad).Import(null, revisionBump);
            RestoredStateCleaner.RemoveOldClusterState(storeLoad.Batch);
            RestoredStateCleaner.BeginNewHistory(storeLoad.Batch, revisionBump: 0);
            LogPosition firstPosition = ToLogPosition(1, 1);
            storeLoad.BeginUndecided(firstPosition);
            revision = storeLoad.Revision;
            return (firstPosition, firstPosition.Term);
        });
        return revision;
    }

    // etcd's first leader has term 2, so keys in a directory whose log ends in term 1 come from a restore. The record is a log entry of that term,
    // which no leader can have used. Raft thus commits it on all members or on none, even if some have run etcd or an earlier release.
    private static void RecordRestoreIfAny(EtcdDirectory source, StoreLoad storeLoad)
    {
        if (storeLoad.Revision > 1 && HasNeverHadLeader(source))
            storeLoad.SetRecord(ToLogPosition(1, source.Known + 1), RestoreRecord.Name, new RestoreRecord(storeLoad.Revision).Encode());
    }

    private static bool HasNeverHadLeader(EtcdDirectory source) => source.KnownTerm == 1 && !source.Entries.Any(entry => entry.Index > source.Known);

    internal static LogPosition ToLogPosition(ulong term, ulong index) => new(new Term((long)term), new LogIndex((long)index));

    internal static MemberList ToMemberList(EtcdDirectory source)
    {
        MemberList list = new() { ClusterID = source.Log.ClusterId };
        foreach (EtcdMemberInfo member in source.Members.Members)
        {
            list.Members.Add(new Member
            {
                ID = member.Id,
                Name = member.Name,
                PeerURLs = { member.PeerUrls },
                ClientURLs = { member.ClientUrls },
                IsLearner = member.IsLearner,
            });
        }
        return list;
    }
}

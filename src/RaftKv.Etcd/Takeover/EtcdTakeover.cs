using Google.Protobuf;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Log;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.Images;
using RaftKv.Raft;
using Member = RaftKv.Etcd.Wire.Member;

namespace RaftKv.Etcd.Takeover;

/// <summary>Makes a member of what a stopped member of etcd has in its directory: keys with their history, leases, users, alarms, members and
/// numbers.</summary>
public static class EtcdTakeover
{
    /// <summary>Makes the member's directory. The directory of etcd is only read.</summary>
    /// <param name="source">The directory of etcd.</param>
    /// <param name="options">
    /// How the member will be opened. Its number is <see cref="EtcdIds.Node"/> of <see cref="EtcdFiles.Log.EtcdLog.NodeId"/>, and its cluster has
    /// the members of
    /// <see cref="EtcdDirectory.Members"/>.
    /// </param>
    /// <param name="leaseTimeMin">The shortest time for which etcd granted a lease: <see cref="EtcdApiOptions.LeaseTimeMin"/>.</param>
    /// <param name="progress">Hears now and then how many versions of keys were taken; null for none.</param>
    /// <remarks>
    /// Every member of a cluster is made so from its own directory. What only some of them had is settled when they have started: what a majority had
    /// stays, as it would have with etcd.
    /// </remarks>
    /// <exception cref="EtcdFileException">The directory of etcd is damaged, or holds what has no place here.</exception>
    /// <exception cref="RaftKvException">The new directory could not be made: <see cref="StoreRecovery.Found"/>.</exception>
    public static void Run(EtcdDirectory source, KeyValueStoreOptions options, TimeSpan leaseTimeMin, Action<long>? progress = null) =>
        Load(source, options, leaseTimeMin, progress);

    /// <summary>Makes the member's directory as <see cref="Run"/> does, and tells what it holds.</summary>
    /// <inheritdoc cref="Run"/>
    /// <returns>What the member has if all of its log counts.</returns>
    public static EtcdSummary Load(EtcdDirectory source, KeyValueStoreOptions options, TimeSpan leaseTimeMin, Action<long>? progress = null)
    {
        ArgumentNullException.ThrowIfNull(source);
        EtcdSummary? summary = null;
        NodeId[] learners = [.. source.Members.Members.Where(member => member.IsLearner).Select(member => EtcdIds.Node(member.Id))];
        StoreRecovery.Found(options, learners, load =>
        {
            new DatabaseReader(source.Database, load).Read(progress);
            LogReplay replay = new(source, load, leaseTimeMin);
            foreach (EtcdLogEntry entry in source.Entries.TakeWhile(entry => entry.Index <= source.Known))
                replay.Apply(entry);
            LogPosition known = Position(source.KnownTerm, source.Known);
            load.SetRecord(known, MemberRegistry.RecordName, Describe(source).ToByteArray());
            load.BeginUndecided(known);
            foreach (EtcdLogEntry entry in source.Entries.SkipWhile(entry => entry.Index <= source.Known))
                replay.Apply(entry);
            summary = new EtcdSummary(load.Revision, load.GetRecord(AuthStore.RecordName), load.GetRecord(MemberRegistry.RecordName));
            return (known, new Term((long)Math.Max(source.Log.State.Term, source.Log.LastTerm)));
        });
        return summary!;
    }

    /// <summary>
    /// Makes the directory of one member of a new cluster from a snapshot of etcd or of the etcd API, as <see cref="StoreRecovery.Restore"/> does
    /// from a store's backup.
    /// </summary>
    /// <param name="snapshot">The snapshot, opened without revisions to skip.</param>
    /// <param name="options">How the member will be opened; the directory must be empty.</param>
    /// <param name="revisionBump">How far the revision is raised, with all history compacted; the same for all members.</param>
    /// <returns>The newest revision, with which the member begins.</returns>
    /// <exception cref="EtcdFileException">The snapshot is damaged, of a later etcd, or holds what has no place here.</exception>
    /// <exception cref="RaftKvException">The new directory could not be made: <see cref="StoreRecovery.Found"/>.</exception>
    public static long Restore(EtcdSnapshotFile snapshot, KeyValueStoreOptions options, long revisionBump = StoreRecovery.RevisionBump)
    {
        ArgumentNullException.ThrowIfNull(snapshot);
        ArgumentOutOfRangeException.ThrowIfNegative(revisionBump);
        EtcdVersions.RequireKnown(snapshot.Database);
        long revision = 0;
        StoreRecovery.Found(options, [], load =>
        {
            new DatabaseReader(snapshot.Database, load).Read(null, revisionBump);
            LogPosition first = Position(1, 1);
            load.BeginUndecided(first);
            revision = load.Revision;
            return (first, first.Term);
        });
        return revision;
    }

    internal static LogPosition Position(ulong term, ulong index) => new(new Term((long)term), new LogIndex((long)index));

    internal static MemberList Describe(EtcdDirectory source)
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

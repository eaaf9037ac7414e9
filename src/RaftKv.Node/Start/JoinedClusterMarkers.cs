using System.Globalization;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>Records the identity of the cluster that a member joins, if the data that the member receives has another one. Thread-safe.</summary>
/// <remarks>
/// A forced cluster's log and snapshots begin with the former cluster's configurations. A new member that took its identity from them would be
/// rejected before it reached the new identity. One that stated no identity could be fed another cluster's log after a restart. Tests:
/// ForcedClusterGrowthTests.
/// </remarks>
internal sealed class JoinedClusterMarkers
{
    private const string Prefix = "joined-";

    // A handshake has room for only a few groups. One file covers all others, so that joining a thousand groups does not take a thousand flushes.
    private const string UnknownIdentityFileName = Prefix + "unknown";

    private readonly Lock _lock = new();
    private readonly IStorageDirectory _root;
    private readonly Dictionary<GroupId, long> _identities = [];
    private bool _hasUnknownIdentities;

    public JoinedClusterMarkers(IStorageDirectory root)
    {
        _root = root;
        foreach (string name in root.List().Where(IsMarker))
        {
            _hasUnknownIdentities |= name == UnknownIdentityFileName;
            if (name.Split('-') is [_, var groupText, var identityText] && long.TryParse(groupText, CultureInfo.InvariantCulture, out long group)
                && long.TryParse(identityText, NumberStyles.HexNumber, CultureInfo.InvariantCulture, out long identity))
                _identities[new GroupId(group)] = identity;
        }
    }

    /// <summary>Deletes the records of a directory that moves to another cluster.</summary>
    public static void DeleteAll(IStorageDirectory root)
    {
        if (root.List().Any(IsMarker))
            root.DeleteMatchingDurably(IsMarker);
    }

    /// <summary>Whether this member has received a list in which it votes without a recorded disk, as in a cluster's first list.</summary>
    public static bool HasReceivedFirstList(IStorageDirectory root, GroupId group) => root.Exists(FirstListFileNameOf(group));

    /// <summary>Called before such a list is stored.</summary>
    /// <exception cref="Storage.StorageException">The file cannot be created. The configuration must then not be stored.</exception>
    public void RecordReceivedFirstList(GroupId group) => MarkerFile.Create(_root, FirstListFileNameOf(group));

    /// <summary>Returns the identity that applies instead of a configuration's own, or null if none does. 0 is an unknown identity.</summary>
    /// <param name="group">The group.</param>
    /// <param name="configuration">One of its configurations.</param>
    /// <param name="self">This member and its disk.</param>
    public long? FindOverride(GroupId group, Configuration configuration, MemberIncarnation self) =>
        !IsRecordedIn(configuration, self) && Find(group) is { } identity && identity != configuration.Identity ? identity : null;

    /// <summary>Called before a configuration from another member is stored. The record applies at once.</summary>
    /// <returns>The change of the files, which must be durable before the configuration. In most clusters, it is always null.</returns>
    /// <param name="group">The group.</param>
    /// <param name="configuration">The configuration of an entry or a snapshot.</param>
    /// <param name="self">This member and its disk.</param>
    /// <param name="clusterIdentity">The group's identity in the sender's cluster, or 0 if it is unknown.</param>
    public Action? RecordIfDifferent(GroupId group, Configuration configuration, MemberIncarnation self, long clusterIdentity)
    {
        long? recordedIdentity = Find(group);
        bool isDifferent = recordedIdentity is null
            ? configuration.Identity != clusterIdentity
            : recordedIdentity != clusterIdentity && clusterIdentity != 0;
        if (!isDifferent || IsRecordedIn(configuration, self))
            return null;
        lock (_lock)
        {
            if (clusterIdentity == 0)
                _hasUnknownIdentities = true;
            else
                _identities[group] = clusterIdentity;
        }
        return () =>
        {
            if (recordedIdentity is { } outdatedIdentity and not 0)
                _root.DeleteMatchingDurably(name => name == FileNameOf(group, outdatedIdentity));
            // A full disk must not stop the member. The record then lasts only as long as the process.
            _ = MarkerFile.TryCreate(_root, FileNameOf(group, clusterIdentity));
        };
    }

    // A configuration that records this disk was written by a cluster that this member belongs to, not by a former one.
    private static bool IsRecordedIn(Configuration configuration, MemberIncarnation self) => configuration.Incarnations.Contains(self);

    // With this prefix, an earlier release deletes the file too when it forces a new cluster.
    private static string FirstListFileNameOf(GroupId group) => $"{Prefix}empty-{group}";

    private static bool IsMarker(string name) => name.StartsWith(Prefix, StringComparison.Ordinal);

    private static string FileNameOf(GroupId group, long identity) => identity == 0 ? UnknownIdentityFileName : $"{Prefix}{group}-{identity:x16}";

    private long? Find(GroupId group)
    {
        lock (_lock)
            return _identities.TryGetValue(group, out long identity) || _hasUnknownIdentities ? identity : null;
    }
}

using System.Buffers.Binary;
using System.ComponentModel;
using System.Text;
using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.EtcdFiles;

/// <summary>What the names of etcd's buckets are, and how the entries in them are written.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class EtcdDatabase
{
    /// <summary>The versions of keys, by revision.</summary>
    public const string Keys = "key";

    /// <summary>The leases, by id.</summary>
    public const string Leases = "lease";

    /// <summary>The alarms that are on.</summary>
    public const string Alarms = "alarm";

    /// <summary>Whether users count, and how often they were changed.</summary>
    public const string Auth = "auth";

    /// <summary>The users, by name.</summary>
    public const string Users = "authUsers";

    /// <summary>The roles, by name.</summary>
    public const string Roles = "authRoles";

    /// <summary>The version that the cluster speaks.</summary>
    public const string Cluster = "cluster";

    /// <summary>The members, by number.</summary>
    public const string Members = "members";

    /// <summary>Members that were removed, by number.</summary>
    public const string MembersRemoved = "members_removed";

    /// <summary>What the database includes.</summary>
    public const string Meta = "meta";

    /// <summary>All of them, in the order in which they stand in the file.</summary>
    public static IReadOnlyList<string> Buckets { get; } =
        [Alarms, Auth, Roles, Users, Cluster, Keys, Leases, Members, MembersRemoved, Meta];

    /// <summary>Most bytes that <see cref="WritePlace"/> writes.</summary>
    internal const int PlaceBytesMax = PlaceBytes + 1;

    private const int PlaceBytes = 17;
    private const byte Separator = (byte)'_';
    private const byte DeletionMark = (byte)'t';

    /// <summary>Reads where a version stands among the changes; false when the key is no such place.</summary>
    public static bool TryReadPlace(ReadOnlySpan<byte> key, out long revision, out long order, out bool isDeletion)
    {
        (revision, order, isDeletion) = (0, 0, key.Length == PlaceBytes + 1 && key[PlaceBytes] == DeletionMark);
        if ((key.Length != PlaceBytes && !isDeletion) || key[8] != Separator)
            return false;
        revision = BinaryPrimitives.ReadInt64BigEndian(key);
        order = BinaryPrimitives.ReadInt64BigEndian(key[9..]);
        return revision >= 0 && order >= 0;
    }

    /// <summary>Writes where a version stands among the changes, and returns the length.</summary>
    public static int WritePlace(Span<byte> destination, long revision, long order, bool isDeletion)
    {
        BinaryPrimitives.WriteInt64BigEndian(destination, revision);
        destination[8] = Separator;
        BinaryPrimitives.WriteInt64BigEndian(destination[9..], order);
        if (!isDeletion)
            return PlaceBytes;
        destination[PlaceBytes] = DeletionMark;
        return PlaceBytes + 1;
    }

    /// <summary>The entries of a small bucket, by their keys as text.</summary>
    public static Dictionary<string, byte[]> ReadSmall(BoltFile database, string bucket)
    {
        ArgumentNullException.ThrowIfNull(database);
        Dictionary<string, byte[]> entries = [];
        BoltCursor cursor = database.Read(bucket);
        while (cursor.MoveNext())
            entries[Encoding.UTF8.GetString(cursor.Key)] = cursor.Value.ToArray();
        return entries;
    }

    /// <summary>The revision up to which history was compacted, or is about to be; 0 for none.</summary>
    public static long CompactedRevision(IReadOnlyDictionary<string, byte[]> meta) =>
        Math.Max(RevisionIn(meta, "scheduledCompactRev"), RevisionIn(meta, "finishedCompactRev"));

    /// <summary>A number that the database notes about itself; 0 when it does not.</summary>
    public static ulong NumberIn(IReadOnlyDictionary<string, byte[]> meta, string name)
    {
        ArgumentNullException.ThrowIfNull(meta);
        return meta.TryGetValue(name, out byte[]? value) && value.Length == sizeof(ulong) ? BinaryPrimitives.ReadUInt64BigEndian(value) : 0;
    }

    /// <summary>The version that all members speak; null when none was settled.</summary>
    internal static string? ClusterVersion(BoltFile database) =>
        ReadSmall(database, Cluster).TryGetValue("clusterVersion", out byte[]? version) ? Encoding.UTF8.GetString(version) : null;

    private static long RevisionIn(IReadOnlyDictionary<string, byte[]> meta, string name) =>
        meta.TryGetValue(name, out byte[]? place) && TryReadPlace(place, out long revision, out _, out _) ? revision : 0;
}

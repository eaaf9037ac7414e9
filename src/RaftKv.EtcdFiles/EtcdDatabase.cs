using System.Buffers.Binary;
using System.Text;
using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.EtcdFiles;

/// <summary>The names of etcd's buckets, and the encoding of their entries.</summary>
internal static class EtcdDatabase
{
    /// <summary>The versions of keys, by revision.</summary>
    public const string Keys = "key";

    /// <summary>The leases, by ID.</summary>
    public const string Leases = "lease";

    /// <summary>The active alarms.</summary>
    public const string Alarms = "alarm";

    /// <summary>Whether authentication is enabled, and the auth revision.</summary>
    public const string Auth = "auth";

    /// <summary>The users, by name.</summary>
    public const string Users = "authUsers";

    /// <summary>The roles, by name.</summary>
    public const string Roles = "authRoles";

    /// <summary>The cluster version.</summary>
    public const string Cluster = "cluster";

    /// <summary>The members, by ID.</summary>
    public const string Members = "members";

    /// <summary>The removed members, by ID.</summary>
    public const string MembersRemoved = "members_removed";

    /// <summary>Metadata, such as the last applied entry and the compacted revision.</summary>
    public const string Meta = "meta";

    /// <summary>All buckets, in file order.</summary>
    public static IReadOnlyList<string> Buckets { get; } =
        [Alarms, Auth, Roles, Users, Cluster, Keys, Leases, Members, MembersRemoved, Meta];

    /// <summary>The maximum number of bytes that <see cref="WritePlace"/> writes.</summary>
    internal const int RevisionKeyBytesMax = RevisionKeyBytes + 1;

    private const int RevisionKeyBytes = 17;
    private const byte SubRevisionSeparator = (byte)'_';
    private const byte TombstoneSuffix = (byte)'t';

    /// <summary>Decodes a revision key: the revision, the order within it, and the deletion mark. Returns false if the key is malformed.</summary>
    public static bool TryReadPlace(ReadOnlySpan<byte> key, out long revision, out long order, out bool isDeletion)
    {
        (revision, order, isDeletion) = (0, 0, key.Length == RevisionKeyBytes + 1 && key[RevisionKeyBytes] == TombstoneSuffix);
        if ((key.Length != RevisionKeyBytes && !isDeletion) || key[8] != SubRevisionSeparator)
            return false;
        revision = BinaryPrimitives.ReadInt64BigEndian(key);
        order = BinaryPrimitives.ReadInt64BigEndian(key[9..]);
        return revision >= 0 && order >= 0;
    }

    /// <summary>Encodes a revision key, and returns its length.</summary>
    public static int WritePlace(Span<byte> destination, long revision, long order, bool isDeletion)
    {
        BinaryPrimitives.WriteInt64BigEndian(destination, revision);
        destination[8] = SubRevisionSeparator;
        BinaryPrimitives.WriteInt64BigEndian(destination[9..], order);
        if (!isDeletion)
            return RevisionKeyBytes;
        destination[RevisionKeyBytes] = TombstoneSuffix;
        return RevisionKeyBytes + 1;
    }

    /// <summary>Reads a whole small bucket into a dictionary with text keys.</summary>
    public static Dictionary<string, byte[]> ReadSmall(BoltFile database, string bucket)
    {
        ArgumentNullException.ThrowIfNull(database);
        Dictionary<string, byte[]> entries = [];
        BoltCursor cursor = database.Read(bucket);
        while (cursor.MoveNext())
            entries[Encoding.UTF8.GetString(cursor.Key)] = cursor.Value.ToArray();
        return entries;
    }

    /// <summary>Returns the revision of the last finished or scheduled compaction, or 0 if there is none.</summary>
    public static long CompactedRevision(IReadOnlyDictionary<string, byte[]> meta) =>
        Math.Max(ReadRevisionFromMeta(meta, "scheduledCompactRev"), ReadRevisionFromMeta(meta, "finishedCompactRev"));

    /// <summary>Reads a 64-bit number from a bucket's entries. Returns 0 if it is missing.</summary>
    public static ulong NumberIn(IReadOnlyDictionary<string, byte[]> meta, string name)
    {
        ArgumentNullException.ThrowIfNull(meta);
        return meta.TryGetValue(name, out byte[]? value) && value.Length == sizeof(ulong) ? BinaryPrimitives.ReadUInt64BigEndian(value) : 0;
    }

    /// <summary>Returns the cluster version, or null if none was agreed yet.</summary>
    internal static string? ReadClusterVersion(BoltFile database) =>
        ReadSmall(database, Cluster).TryGetValue("clusterVersion", out byte[]? version) ? Encoding.UTF8.GetString(version) : null;

    private static long ReadRevisionFromMeta(IReadOnlyDictionary<string, byte[]> meta, string name) =>
        meta.TryGetValue(name, out byte[]? revisionKey) && TryReadPlace(revisionKey, out long revision, out _, out _) ? revision : 0;
}

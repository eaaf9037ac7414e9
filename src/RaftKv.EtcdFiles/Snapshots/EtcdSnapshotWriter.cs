using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using RaftKv.EtcdFiles.Bolt;
using RaftKv.EtcdFiles.Members;

namespace RaftKv.EtcdFiles.Snapshots;

/// <summary>Writes databases and snapshots of etcd.</summary>
internal sealed class EtcdSnapshotWriter
{
    private readonly IEtcdContent _content;
    private readonly IReadOnlyList<EtcdMemberInfo> _members;

    /// <summary>Creates a writer, and measures the content to determine its length.</summary>
    /// <param name="content">The content of the database.</param>
    /// <param name="members">
    /// The members, if the database is for a new data directory. Pass none for a snapshot, because a restore defines its own members.
    /// </param>
    public EtcdSnapshotWriter(IEtcdContent content, IReadOnlyList<EtcdMemberInfo> members)
    {
        ArgumentNullException.ThrowIfNull(content);
        ArgumentNullException.ThrowIfNull(members);
        (_content, _members) = (content, members);
        Layout = BoltWriter.Measure(WriteBuckets);
    }

    /// <summary>The size of the database in bytes, without the digest.</summary>
    public long Length => Layout.Length;

    private BoltLayout Layout { get; }

    /// <summary>Writes the database.</summary>
    /// <returns>The SHA-256 of the database. Appending it to the database makes a snapshot.</returns>
    public byte[] Write(Stream output) => BoltWriter.Write(output, Layout, WriteBuckets);

    private void WriteBuckets(BoltWriter writer)
    {
        foreach (string bucket in EtcdDatabase.Buckets)
        {
            writer.BeginBucket(bucket);
            switch (bucket)
            {
                case EtcdDatabase.Members:
                    foreach (EtcdMemberInfo member in _members.OrderBy(member => MemberKey(member), StringComparer.Ordinal))
                        writer.Add(Encoding.ASCII.GetBytes(MemberKey(member)), EtcdMemberSerializer.Serialize(member));
                    break;
                case EtcdDatabase.MembersRemoved:
                    break;
                case EtcdDatabase.Meta:
                    foreach ((string key, byte[] value) in BuildMetaBucket())
                        writer.Add(Encoding.ASCII.GetBytes(key), value);
                    break;
                default:
                    _content.Write(bucket, writer);
                    break;
            }
            writer.EndBucket();
        }
    }

    // The log of a new directory has an entry for each member, all of term 1.
    private SortedDictionary<string, byte[]> BuildMetaBucket()
    {
        SortedDictionary<string, byte[]> meta = new(StringComparer.Ordinal);
        foreach ((string key, byte[] value) in _content.Meta)
            meta[key] = value;
        if (_members.Count == 0)
            return meta;
        meta["consistent_index"] = ToBigEndian((ulong)_members.Count);
        meta["term"] = ToBigEndian(1);
        return meta;
    }

    private static string MemberKey(EtcdMemberInfo member) => member.Id.ToString("x", CultureInfo.InvariantCulture);

    private static byte[] ToBigEndian(ulong value)
    {
        byte[] bytes = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(bytes, value);
        return bytes;
    }
}

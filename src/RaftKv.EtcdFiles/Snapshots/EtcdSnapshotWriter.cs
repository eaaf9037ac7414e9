using System.Buffers.Binary;
using System.ComponentModel;
using System.Globalization;
using System.Text;
using RaftKv.EtcdFiles.Bolt;
using RaftKv.EtcdFiles.Members;

namespace RaftKv.EtcdFiles.Snapshots;

/// <summary>Writes databases and snapshots of etcd.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class EtcdSnapshotWriter
{
    private readonly EtcdContent _content;
    private readonly IReadOnlyList<EtcdMemberInfo> _members;

    /// <summary>Looks through what is to be written, so that the length is known.</summary>
    /// <param name="content">What the database holds.</param>
    /// <param name="members">
    /// Who the members are, in a database for a data directory whose log begins with them. Empty for a snapshot: who restores it names others.
    /// </param>
    public EtcdSnapshotWriter(EtcdContent content, IReadOnlyList<EtcdMemberInfo> members)
    {
        ArgumentNullException.ThrowIfNull(content);
        ArgumentNullException.ThrowIfNull(members);
        (_content, _members) = (content, members);
        Layout = BoltWriter.Measure(Fill);
    }

    /// <summary>How long the database is, without a digest.</summary>
    public long Length => Layout.Length;

    private BoltLayout Layout { get; }

    /// <summary>Writes the database.</summary>
    /// <returns>Its SHA-256: written behind it, it makes a snapshot.</returns>
    public byte[] Write(Stream output) => BoltWriter.Write(output, Layout, Fill);

    private void Fill(BoltWriter writer)
    {
        foreach (string bucket in EtcdDatabase.Buckets)
        {
            writer.BeginBucket(bucket);
            switch (bucket)
            {
                case EtcdDatabase.Members:
                    foreach (EtcdMemberInfo member in _members.OrderBy(member => Name(member), StringComparer.Ordinal))
                        writer.Add(Encoding.ASCII.GetBytes(Name(member)), MemberJson.Write(member));
                    break;
                case EtcdDatabase.MembersRemoved:
                    break;
                case EtcdDatabase.Meta:
                    foreach ((string key, byte[] value) in Meta())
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
    private SortedDictionary<string, byte[]> Meta()
    {
        SortedDictionary<string, byte[]> meta = new(StringComparer.Ordinal);
        foreach ((string key, byte[] value) in _content.Meta)
            meta[key] = value;
        if (_members.Count == 0)
            return meta;
        meta["consistent_index"] = Number((ulong)_members.Count);
        meta["term"] = Number(1);
        return meta;
    }

    private static string Name(EtcdMemberInfo member) => member.Id.ToString("x", CultureInfo.InvariantCulture);

    private static byte[] Number(ulong value)
    {
        byte[] bytes = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(bytes, value);
        return bytes;
    }
}

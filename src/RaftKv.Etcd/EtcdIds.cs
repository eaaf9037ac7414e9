using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using RaftKv.Raft;

namespace RaftKv.Etcd;

/// <summary>Derives member and cluster IDs as etcd does, so that they match what etcd's tools and your scripts expect.</summary>
internal static class EtcdIds
{
    /// <summary>Derives a member's ID.</summary>
    /// <param name="peerUrls">The member's peer URLs.</param>
    /// <param name="clusterToken">The initial cluster token, or an empty string for a member that is added later.</param>
    /// <param name="addedAt">When the member was added, or null for an initial member.</param>
    [SuppressMessage("Security", "CA5350", Justification = "It is a number, not a protection.")]
    public static ulong Member(IEnumerable<string> peerUrls, string clusterToken, DateTimeOffset? addedAt = null)
    {
        string hashInput = string.Concat(peerUrls.Order(StringComparer.Ordinal)) + clusterToken
            + addedAt?.ToUnixTimeSeconds().ToString(CultureInfo.InvariantCulture);
        return BinaryPrimitives.ReadUInt64BigEndian(SHA1.HashData(Encoding.UTF8.GetBytes(hashInput)));
    }

    /// <summary>Derives a cluster's ID from the IDs of its initial members.</summary>
    [SuppressMessage("Security", "CA5350", Justification = "It is a number, not a protection.")]
    public static ulong Cluster(IEnumerable<ulong> members)
    {
        ulong[] ids = [.. members.Order()];
        byte[] bytes = new byte[ids.Length * sizeof(ulong)];
        for (int index = 0; index < ids.Length; index++)
            BinaryPrimitives.WriteUInt64BigEndian(bytes.AsSpan(index * sizeof(ulong)), ids[index]);
        return BinaryPrimitives.ReadUInt64BigEndian(SHA1.HashData(bytes));
    }

    /// <summary>Converts an etcd member ID to the store's <see cref="NodeId"/>, by clearing the highest bit.</summary>
    public static NodeId Node(ulong member) => new(Math.Max(1, (long)(member & long.MaxValue)));
}

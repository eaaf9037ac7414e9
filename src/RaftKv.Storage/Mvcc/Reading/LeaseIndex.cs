using System.Buffers.Binary;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>The index of the keys attached to each lease. Its entries have the key (lease, key) and an empty value.</summary>
internal static class LeaseIndex
{
    public const int LeaseIdBytes = 8;

    public static int EncodeIndexKey(Span<byte> destination, long leaseId, ReadOnlySpan<byte> key)
    {
        BinaryPrimitives.WriteInt64BigEndian(destination, leaseId);
        key.CopyTo(destination[LeaseIdBytes..]);
        return LeaseIdBytes + key.Length;
    }

    public static IReadOnlyList<ReadOnlyMemory<byte>> KeysOf(
        VersionReader versions, long leaseId, ReadOnlySpan<byte> from = default, long bytesMax = long.MaxValue)
    {
        var keys = new List<ReadOnlyMemory<byte>>();
        var startKey = new byte[LeaseIdBytes + from.Length];
        EncodeIndexKey(startKey, leaseId, from);
        versions.Reader.Pin();
        try
        {
            var cursor = new TreeCursor(versions.Reader, versions.Trees[MvccTreeId.Leases].Root);
            for (bool hasEntry = cursor.SeekAtLeast(startKey); hasEntry && bytesMax > 0; hasEntry = cursor.MoveNext())
            {
                byte[] key = cursor.CopyKey();
                if (!key.AsSpan(0, LeaseIdBytes).SequenceEqual(startKey.AsSpan(0, LeaseIdBytes)))
                    break;
                keys.Add(key.AsMemory(LeaseIdBytes));
                bytesMax -= key.Length;
            }
            return keys;
        }
        finally
        {
            versions.Reader.Unpin();
        }
    }
}

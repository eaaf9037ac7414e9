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
        VersionReader versionReader, long leaseId, ReadOnlySpan<byte> fromKey = default, long bytesMax = long.MaxValue, int keysMax = int.MaxValue)
    {
        var keys = new List<ReadOnlyMemory<byte>>();
        var startKey = new byte[LeaseIdBytes + fromKey.Length];
        EncodeIndexKey(startKey, leaseId, fromKey);
        versionReader.PageReader.Pin();
        try
        {
            var cursor = new TreeCursor(versionReader.PageReader, versionReader.Trees[MvccTreeId.Leases].Root);
            for (bool hasEntry = cursor.SeekAtLeast(startKey); hasEntry && bytesMax > 0 && keys.Count < keysMax; hasEntry = cursor.MoveNext())
            {
                byte[] indexKey = cursor.CopyKey();
                if (!indexKey.AsSpan(0, LeaseIdBytes).SequenceEqual(startKey.AsSpan(0, LeaseIdBytes)))
                    break;
                keys.Add(indexKey.AsMemory(LeaseIdBytes));
                bytesMax -= indexKey.Length;
            }
            return keys;
        }
        finally
        {
            versionReader.PageReader.Unpin();
        }
    }
}

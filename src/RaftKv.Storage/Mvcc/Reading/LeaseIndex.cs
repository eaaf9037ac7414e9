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

    /// <summary>Visits the keys of a range of leases without copying them. The IDs are ordered as unsigned numbers, and both are inclusive.</summary>
    public static void VisitKeys(VersionReader versionReader, ulong firstLeaseId, ulong lastLeaseId, Action<long, ReadOnlySpan<byte>> visit)
    {
        // Seeking again now and then releases the pages that were read.
        const int EntriesPerPin = 1024;
        var indexKey = new byte[TreeLimits.KeyBytesMax];
        int length = EncodeIndexKey(indexKey, unchecked((long)firstLeaseId), default);
        for (bool hasEntry = true; hasEntry;)
        {
            versionReader.PageReader.Pin();
            try
            {
                var cursor = new TreeCursor(versionReader.PageReader, versionReader.Trees[MvccTreeId.Leases].Root);
                hasEntry = cursor.SeekAtLeast(indexKey.AsSpan(0, length));
                for (int visited = 0; hasEntry; visited++, hasEntry = cursor.MoveNext())
                {
                    length = cursor.CopyKey(indexKey);
                    if (BinaryPrimitives.ReadUInt64BigEndian(indexKey) > lastLeaseId)
                        return;
                    if (visited == EntriesPerPin)
                        break;
                    visit(BinaryPrimitives.ReadInt64BigEndian(indexKey), indexKey.AsSpan(LeaseIdBytes..length));
                }
            }
            finally
            {
                versionReader.PageReader.Unpin();
            }
        }
    }
}

using System.Buffers.Binary;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>The index of the keys attached to each lease. Its entries have the key (lease, key) and an empty value.</summary>
internal static class LeaseIndex
{
    public const int LeaseIdBytes = 8;

    public static int WriteKey(Span<byte> destination, long lease, ReadOnlySpan<byte> key)
    {
        BinaryPrimitives.WriteInt64BigEndian(destination, lease);
        key.CopyTo(destination[LeaseIdBytes..]);
        return LeaseIdBytes + key.Length;
    }

    public static IReadOnlyList<ReadOnlyMemory<byte>> KeysOf(
        VersionReader versions, long lease, ReadOnlySpan<byte> from = default, long bytesMax = long.MaxValue)
    {
        var keys = new List<ReadOnlyMemory<byte>>();
        var start = new byte[LeaseIdBytes + from.Length];
        WriteKey(start, lease, from);
        versions.Reader.Pin();
        try
        {
            var cursor = new TreeCursor(versions.Reader, versions.Trees[MvccTreeId.Leases].Root);
            for (bool found = cursor.SeekAtLeast(start); found && bytesMax > 0; found = cursor.MoveNext())
            {
                byte[] key = cursor.CopyKey();
                if (!key.AsSpan(0, LeaseIdBytes).SequenceEqual(start.AsSpan(0, LeaseIdBytes)))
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

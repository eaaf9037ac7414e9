using System.Buffers.Binary;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Removes the dead versions of the write buffer when they outnumber the live ones, like the cleaner of a log-structured file system. It takes the
/// oldest versions, appends the live ones to the current generation, and drops the rest. Only the writer uses this class.
/// </summary>
/// <remarks>
/// <see cref="BufferedVersionMerger"/> drops a generation without reading it, but only after a round over all keys. A working set that fits the
/// buffer never causes a round, and a restart forgets an unfinished one. The cleaner keeps no state, and frees space with its first slice.
/// </remarks>
internal static class BufferedVersionCleaner
{
    // Uniform overwrites keep about 2.4 versions for each buffered key between two rounds of the merger, and need no cleaning.
    private const int VersionsPerBufferedKeyMax = 3;

    // Dead versions are cheap to drop. A slice must look at more versions than the puts before it added, or it would never catch up.
    private const int ExaminedPerMovedVersion = 4;

    /// <summary>Whether too many versions are dead. If all are, the merger drops them without reading them.</summary>
    public static bool IsDue(CommittedTreeState state) => BufferedVersionLookup.EstimateBufferedKeyCount(state.Trees) is > 0 and var keyCount
        && state.Trees[MvccTreeId.BufferedVersions].EntryCount > VersionsPerBufferedKeyMax * keyCount;

    /// <summary>Runs one slice, which moves at most the given number of live versions.</summary>
    public static void Step(TreeStore store, BufferedVersionWriter bufferedWriter, TreeTransaction transaction, int versionsMax)
    {
        // The slice frees more than it writes, so it may use the reserve of a full disk.
        transaction.BeginChange(mayUseReserve: true);
        List<(byte[] Key, byte[] Version)> liveVersions = [];
        byte[] endKey = CollectOldestVersions(bufferedWriter, transaction, versionsMax, liveVersions);
        store.Writer.DeleteRange(transaction, MvccTreeId.BufferedVersions, default, endKey, isUnbounded: false);
        foreach ((byte[] key, byte[] version) in liveVersions)
        {
            transaction.Reader.Pin();
            bufferedWriter.Put(transaction, key, version);
        }
        transaction.EndChange();
    }

    // Copies the live versions among the oldest ones. Returns the successor of the last entry that it examined.
    private static byte[] CollectOldestVersions(
        BufferedVersionWriter bufferedWriter, TreeTransaction transaction, int versionsMax, List<(byte[] Key, byte[] Version)> liveVersions)
    {
        var cursor = new TreeCursor(transaction.Reader, transaction.Trees[MvccTreeId.BufferedVersions].Root);
        byte[] buffer = [];
        Span<byte> treeKey = [];
        long examinationsLeft = (long)ExaminedPerMovedVersion * versionsMax;
        for (bool hasEntry = cursor.SeekFirst(); hasEntry && examinationsLeft-- > 0 && liveVersions.Count < versionsMax; hasEntry = cursor.MoveNext())
        {
            transaction.Reader.Pin();
            treeKey = ScratchBuffer.EnsureCapacity(ref buffer, cursor.KeyLength).AsSpan(0, cursor.CopyKey(buffer));
            ReadOnlySpan<byte> key = treeKey[BufferedVersionLookup.GenerationPrefixBytes..];
            if (BufferedVersionLookup.TryGetGeneration(transaction.Reader, transaction.Trees, key, out ReadOnlySpan<byte> generation)
                && treeKey.StartsWith(generation))
                liveVersions.Add((key.ToArray(), cursor.Value.ToArray()));
        }
        // The live versions must move behind the rest, or the next slice would find them first again.
        if (BinaryPrimitives.ReadUInt32BigEndian(treeKey) == (uint)transaction.MetaFields[MvccMetaFieldIndex.BufferGeneration])
            bufferedWriter.StartGeneration(transaction);
        return [.. treeKey, 0];
    }
}

using System.Buffers;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Reads the entries that a read can still reach, tree by tree and in key order, as <see cref="DumpEntry"/> values.</summary>
/// <remarks>
/// A waiting version takes the place of the obsolete one in its leaf, so the trees of waiting versions are left out. From format 3 on, so is whatever
/// an unfinished compaction has yet to remove.
/// </remarks>
internal sealed class DumpScan(VersionReader versions)
{
    private readonly bool _skipsCompacted =
        versions.Format >= StoreFormat.Carrying && versions.Marks[MvccMetaField.SweptRevision] < versions.CompactedRevision;

    private readonly VersionFinder _finder = new(versions);
    private readonly ArrayBufferWriter<byte> _entries = new();
    private byte[] _key = [];
    private byte[] _previousKey = [];
    private byte[] _userKey = [];

    /// <summary>Where a scan continues: at the first entry of the tree whose key is not below the given key.</summary>
    public sealed record Position(int Tree, byte[] Key);

    public static Position Start { get; } = new(MvccTree.Keys, []);

    /// <summary>Returns the entries for one block, valid until the next call. The last block ends with <see cref="DumpEntry.End"/>.</summary>
    /// <param name="from">Where the block begins. The same position always gives the same bytes.</param>
    /// <param name="next">Where the next block begins, or null after the last block.</param>
    /// <exception cref="StorageCorruptException">A page is damaged.</exception>
    public ReadOnlySpan<byte> Read(Position from, out Position? next)
    {
        _entries.ResetWrittenCount();
        try
        {
            next = null;
            for (int tree = from.Tree; tree <= MvccTree.Blobs && next is null; tree++)
                next = ReadTree(tree, tree == from.Tree ? from.Key : []);
        }
        finally
        {
            versions.Reader.Unpin();
        }
        if (next is null)
            DumpEntry.Write(_entries, DumpEntry.End, [], [], 0);
        return _entries.WrittenSpan;
    }

    // Returns null if the rest of the tree fits in the block.
    private Position? ReadTree(int tree, ReadOnlySpan<byte> from)
    {
        versions.Reader.Pin();
        TreeCursor cursor = new(versions.Reader, versions.Trees[tree].Root);
        BufferedKeyCursor buffered = new(versions);
        Span<byte> compacted = stackalloc byte[HistoryKey.SuffixBytes];
        HistoryKey.WriteSuffix(compacted, versions.CompactedRevision, 0);
        bool skipsStart = _skipsCompacted && tree == MvccTree.Revisions && from.IsEmpty;
        ReadOnlySpan<byte> previous = [];
        for (bool found = cursor.SeekAtLeast(skipsStart ? compacted : from); found; found = cursor.MoveNext())
        {
            versions.Reader.Pin();
            Span<byte> key = Scratch.Reserve(ref _key, cursor.KeyLength);
            key = key[..cursor.CopyKey(key)];
            // Otherwise a defect of the source would be found only by a restore.
            if (key.SequenceCompareTo(previous) <= 0)
                throw versions.Reader.File.Corrupt(cursor.Entry(out _).Number, $"the keys of tree {tree} are out of order");
            previous = key;
            (_key, _previousKey) = (_previousKey, _key);
            if (_entries.WrittenCount >= BlockWriter.TargetPlainBytes)
                return new Position(tree, key.ToArray());
            if (tree == MvccTree.Keys && buffered.AdvanceTo(key))
                AddVersion(tree, key, buffered.Version, isRun: false);
            else if (tree == MvccTree.Keys || (tree == MvccTree.History && !IsCompacted(key)))
                AddVersion(tree, key, cursor.Value, cursor.IsRun);
            else if (tree == MvccTree.Revisions)
                AddChange(key, cursor.Value, cursor.IsRun);
            else if (tree != MvccTree.History)
                Add(tree, key, cursor.Value, 0, cursor.IsRun);
        }
        return null;
    }

    // Before the compacted revision, a history entry is needed only if it is the version that its key had at that revision.
    private bool IsCompacted(ReadOnlySpan<byte> historyKey)
    {
        (long Revision, int Order) position = HistoryKey.ReadSuffix(historyKey[^HistoryKey.SuffixBytes..]);
        if (!_skipsCompacted || position.Revision >= versions.CompactedRevision)
            return false;
        Span<byte> key = Scratch.Reserve(ref _userKey, historyKey.Length);
        key = key[..HistoryKey.ReadKey(historyKey, key)];
        return !_finder.TryFind(key, (versions.CompactedRevision, int.MaxValue), out VersionRecord retained) || retained.IsDeletion
            || retained.Position != position;
    }

    // A milestone has an empty cell.
    private void AddVersion(int tree, ReadOnlySpan<byte> key, ReadOnlySpan<byte> cell, bool isRun) =>
        Add(tree, key, cell, cell.IsEmpty ? 0 : cell.Length - VersionRecord.ValueOf(cell).Length, isRun);

    private void AddChange(ReadOnlySpan<byte> position, ReadOnlySpan<byte> cell, bool isRun)
    {
        RevisionEntry change = RevisionEntry.Parse(cell, isRun);
        long compacted = versions.CompactedRevision;
        if (!change.IsCarrying)
            Add(MvccTree.Revisions, position, cell, 1, isRun);
        else if (!change.HasReplaced || (HistoryKey.ReadSuffix(position).Revision == compacted && change.Replaced.ModRevision < compacted))
            DumpEntry.Write(_entries, MvccTree.Revisions, position, cell[..^change.ReplacedBytes.Length], 0);
        else
            Add(MvccTree.Revisions, position, cell, cell.Length - VersionRecord.ValueOf(change.ReplacedBytes).Length, isRun);
    }

    private void Add(int tree, ReadOnlySpan<byte> key, ReadOnlySpan<byte> cell, int headLength, bool isRun)
    {
        ReadOnlySpan<byte> stored = cell[headLength..];
        Span<byte> value = DumpEntry.Write(_entries, tree, key, cell[..headLength], TreeValue.Length(stored, isRun));
        TreeValue.Copy(versions.Reader, versions.Trees, stored, isRun, value);
    }
}

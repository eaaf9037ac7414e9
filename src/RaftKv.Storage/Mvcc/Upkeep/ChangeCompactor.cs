using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Removes compacted data from a store of format 3 or later. Changes carry the versions that they replaced, so the changes before the compacted
/// revision are dropped as whole pages from the start of the revisions tree. The changes at the compacted revision stay for watches, but lose the
/// older versions that they carry.
/// </summary>
/// <remarks>
/// A change's history entries are removed with it: format 2 entries, versions that were too large to carry, tombstones and milestones. A slice is
/// safe to repeat after a crash, because removed entries are not found again.
/// </remarks>
internal sealed class ChangeCompactor(VersionWriter writer)
{
    // The backlog at which slices double in size. Removing one change for each new change would never catch up. With a small backlog, larger slices
    // would only cause earlier checkpoints.
    private const long RevisionsBehindMax = 100_000;

    /// <summary>A slice ends early when its keys reach this total size.</summary>
    public const int KeyBytesMax = 1 << 20;

    private readonly List<RemovedChange> _withHistory = [];
    private byte[] _keys = [];
    private byte[] _key = [];
    private int _keysLength;

    // A removed change that has entries in the history tree.
    private readonly record struct RemovedChange(int KeyAt, int KeyLength, long Revision, int Order, ChangeKind Kind, bool IsMilestone);

    /// <summary>Runs one slice of about the given number of changes.</summary>
    public void Step(TreeTransaction transaction, VersionReader versions, int changesMax)
    {
        long[] marks = versions.Marks;
        long compacted = marks[MvccMetaField.CompactedRevision];
        int remaining = changesMax - RemoveOldChanges(transaction, versions, changesMax);
        if (remaining > 0 && _keysLength < KeyBytesMax && StripOldVersions(transaction, versions, remaining))
            marks[MvccMetaField.SweptRevision] = marks[MvccMetaField.SweepTarget] = compacted;
    }

    // Removes changes before the compacted revision, oldest first. Returns how many it removed.
    private int RemoveOldChanges(TreeTransaction transaction, VersionReader versions, int changesMax)
    {
        long compacted = versions.CompactedRevision;
        long swept = versions.Marks[MvccMetaField.SweptRevision];
        _withHistory.Clear();
        _keysLength = 0;
        versions.Reader.Pin();
        var revisions = new TreeCursor(versions.Reader, versions.Trees[MvccTree.Revisions].Root);
        Span<byte> position = stackalloc byte[HistoryKey.SuffixBytes];
        int count = 0;
        int carried = 0;
        bool found = revisions.SeekFirst();
        if (found)
        {
            revisions.CopyKey(position);
            if (compacted - HistoryKey.ReadSuffix(position).Revision > RevisionsBehindMax)
                changesMax = (int)Math.Min(2L * changesMax, int.MaxValue);
        }
        for (; found; found = revisions.MoveNext())
        {
            versions.Reader.Pin();
            revisions.CopyKey(position);
            (long revision, int order) = HistoryKey.ReadSuffix(position);
            if (revision >= compacted || count == changesMax || _keysLength >= KeyBytesMax)
                break;
            RevisionEntry entry = RevisionEntry.Of(revisions);
            carried += entry.HasReplaced ? 1 : 0;
            // Format 2 keeps the change that created a live version, even after an earlier sweep removed the version that it replaced.
            bool hasHistory = entry.IsCarrying ? entry.Kind == ChangeKind.Delete || entry.IsMilestone : revision >= swept;
            if (hasHistory)
                AddRemoved(entry.CopyKey(versions.Reader, versions.Trees, ref _key), revision, order, entry);
            count++;
        }
        if (count == 0)
            return 0;
        foreach (RemovedChange removed in _withHistory)
        {
            writer.RemoveOlder(
                transaction, _keys.AsSpan(removed.KeyAt, removed.KeyLength), (removed.Revision, removed.Order), removed.Kind, removed.IsMilestone);
        }
        writer.RemoveChanges(transaction, position, isOpen: !found);
        versions.Marks[MvccMetaField.CarriedVersions] -= carried;
        return count;
    }

    // Strips the older versions from the changes at the compacted revision. Returns true when all of them are done.
    private bool StripOldVersions(TreeTransaction transaction, VersionReader versions, int changesMax)
    {
        long[] marks = versions.Marks;
        long compacted = versions.CompactedRevision;
        if (marks[MvccMetaField.SweepCursor] != compacted)
            (marks[MvccMetaField.SweepCursor], marks[MvccMetaField.SweepCursorOrder]) = (compacted, 0);
        Span<byte> position = stackalloc byte[HistoryKey.SuffixBytes];
        for (int count = 0; count < changesMax; count++)
        {
            HistoryKey.WriteSuffix(position, compacted, (int)marks[MvccMetaField.SweepCursorOrder]);
            versions.Reader.Pin();
            if (!TreeReader.TryGet(versions.Reader, versions.Trees[MvccTree.Revisions].Root, position, out ReadOnlySpan<byte> value, out bool isRun))
                return true;
            RevisionEntry entry = RevisionEntry.Parse(value, isRun);
            bool strips = entry.HasReplaced && entry.Replaced.ModRevision < compacted;
            (ChangeKind kind, bool isCarrying, bool isMilestone) = (entry.Kind, entry.IsCarrying, entry.IsMilestone);
            ReadOnlySpan<byte> key = entry.CopyKey(versions.Reader, versions.Trees, ref _key);
            if (strips)
            {
                writer.StripChange(transaction, (kind, isMilestone), key, (compacted, (int)marks[MvccMetaField.SweepCursorOrder]));
                marks[MvccMetaField.CarriedVersions]--;
            }
            else if (!isCarrying)
            {
                writer.RemoveOlder(transaction, key, (compacted, 0), ChangeKind.Put, isMilestone: false);
            }
            marks[MvccMetaField.SweepCursorOrder]++;
        }
        return false;
    }

    private void AddRemoved(ReadOnlySpan<byte> key, long revision, int order, in RevisionEntry entry)
    {
        if (_keysLength + key.Length > _keys.Length)
            Array.Resize(ref _keys, Math.Max(_keysLength + key.Length, 2 * _keys.Length));
        key.CopyTo(_keys.AsSpan(_keysLength));
        _withHistory.Add(new RemovedChange(_keysLength, key.Length, revision, order, entry.Kind, entry.IsMilestone));
        _keysLength += key.Length;
    }
}

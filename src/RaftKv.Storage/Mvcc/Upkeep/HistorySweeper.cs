using System.Runtime.InteropServices;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Removes compacted data from a store of format 2, by walking the revisions since the last sweep in slices. It removes versions that were replaced
/// at or before the compacted revision, and tombstones before it. All changes at the compacted revision stay, for watches that start there.
/// </summary>
/// <remarks>
/// The sweep runs backward from the compacted revision. It therefore meets each key's latest change first, and removes the key's older versions,
/// which are adjacent, in one step. A slice first collects its entries and then removes them. It is safe to repeat after a crash, because removed
/// entries are not found again.
/// </remarks>
internal sealed class HistorySweeper(VersionWriter writer)
{
    private readonly List<Victims> _victims = [];
    private readonly List<(long Revision, int Order)> _places = [];     // the versions to remove, newest first for each key
    private readonly HashSet<(long Revision, int Order)> _known = [];
    private byte[] _key = [];
    private byte[] _keys = new byte[4096];
    private int _keysLength;
    private int _room;

    /// <summary>Runs one slice. A sweep covers the compacted revision from when it began. Later compactions are left to the next sweep.</summary>
    public void Step(TreeTransaction transaction, VersionReader versions, int changesMax)
    {
        _victims.Clear();
        _places.Clear();
        _known.Clear();
        _keysLength = 0;
        Find(versions, changesMax);
        foreach (Victims victims in _victims)
        {
            writer.Forget(transaction, _keys.AsSpan(victims.KeyAt, victims.KeyLength),
                CollectionsMarshal.AsSpan(_places).Slice(victims.First, victims.Count));
        }
    }

    // Continues backward through the changes and collects versions to remove, until the slice is full.
    private void Find(VersionReader versions, int changesMax)
    {
        long[] marks = versions.Marks;
        if (marks[MvccMetaField.SweepTop] <= marks[MvccMetaField.SweptRevision])
            Begin(marks);
        versions.Reader.Pin();
        var revisions = new TreeCursor(versions.Reader, versions.Trees[MvccTree.Revisions].Root);
        var history = new TreeCursor(versions.Reader, versions.Trees[MvccTree.History].Root);
        Span<byte> place = stackalloc byte[HistoryKey.SuffixBytes];
        (long before, int last) = Before(marks[MvccMetaField.SweepSeen], (int)marks[MvccMetaField.SweepSeenOrder]);
        HistoryKey.WriteSuffix(place, before, last);
        _room = changesMax;
        for (bool any = revisions.SeekAtMost(place); any; any = revisions.MovePrevious())
        {
            if (_keysLength >= ChangeCompactor.KeyBytesMax)
                return;
            versions.Reader.Pin();
            revisions.CopyKey(place);
            (long revision, int order) = HistoryKey.ReadSuffix(place);
            if (revision < marks[MvccMetaField.SweptRevision])
                break;
            if (--_room < 0 || (!_known.Contains((revision, order)) && !TryTake(revisions, history, versions, revision, order)))
                return;
            marks[MvccMetaField.SweepSeen] = revision;
            marks[MvccMetaField.SweepSeenOrder] = order;
        }
        marks[MvccMetaField.SweptRevision] = marks[MvccMetaField.SweepTop];
    }

    private static void Begin(long[] marks)
    {
        marks[MvccMetaField.SweepTop] = marks[MvccMetaField.CompactedRevision];
        marks[MvccMetaField.SweepSeen] = marks[MvccMetaField.CompactedRevision] + 1;
        marks[MvccMetaField.SweepSeenOrder] = 0;
    }

    // Collects the versions before a change, and its tombstone if that can be removed. Returns false if they do not all fit in the slice; one version
    // always fits. The tombstone is removed last, or the deleted version would reappear.
    private bool TryTake(TreeCursor revisions, TreeCursor history, VersionReader versions, long revision, int order)
    {
        bool spares = revision == versions.Marks[MvccMetaField.SweepTop];
        bool goes = !spares && RevisionEntry.Of(revisions).Kind == ChangeKind.Delete;
        (int At, int Length) key = Keep(RevisionEntry.Of(revisions).CopyKey(versions.Reader, versions.Trees, ref _key));
        int first = _places.Count;
        bool all = TryTakeOlder(history, key, Before(revision, spares ? 0 : order));
        if (all && goes && _known.Add((revision, order)))
            _places.Insert(first, (revision, order));
        if (_places.Count > first)
            _victims.Add(new Victims(key.At, key.Length, first, _places.Count - first));
        return all;
    }

    private bool TryTakeOlder(TreeCursor history, (int At, int Length) key, (long Revision, int Order) last)
    {
        ReadOnlySpan<byte> wanted = _keys.AsSpan(key.At, key.Length);
        Span<byte> found = stackalloc byte[HistoryKey.Length(wanted.Length)];
        int first = _places.Count;
        bool any = VersionReader.SeekHistory(history, wanted, last.Revision, last.Order, exact: false);
        for (; any; any = history.MovePrevious() && IsOf(history, wanted, found))
        {
            if (_room <= 0 && _places.Count > first)
                return false;
            history.CopyKey(found);
            (long Revision, int Order) place = HistoryKey.ReadSuffix(found[^HistoryKey.SuffixBytes..]);
            if (!_known.Add(place))
                return true;    // all older versions are already collected too
            _places.Add(place);
            _room--;
        }
        return true;
    }

    private static (long Revision, int Order) Before(long revision, int order)
        => order > 0 ? (revision, order - 1) : (revision - 1, int.MaxValue);

    private (int At, int Length) Keep(ReadOnlySpan<byte> key)
    {
        int start = _keysLength;
        _keysLength += key.Length;
        if (_keysLength > _keys.Length)
            Array.Resize(ref _keys, 2 * _keysLength);
        key.CopyTo(_keys.AsSpan(start));
        return (start, key.Length);
    }

    private static bool IsOf(TreeCursor history, ReadOnlySpan<byte> key, Span<byte> buffer)
    {
        if (history.KeyLength != buffer.Length)
            return false;
        history.CopyKey(buffer);
        Span<byte> grouped = stackalloc byte[HistoryKey.GroupedLength(key.Length)];
        HistoryKey.WriteGrouped(grouped, key);
        return buffer[..grouped.Length].SequenceEqual(grouped);
    }

    // Adjacent history entries of one key: the key's location in the buffer, and its range in the list of positions.
    private readonly record struct Victims(int KeyAt, int KeyLength, int First, int Count);
}

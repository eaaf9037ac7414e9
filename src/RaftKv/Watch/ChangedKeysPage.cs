using System.Buffers;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Watch;

/// <summary>An immutable index of the keys that a range of revisions changed. It holds no values.</summary>
internal sealed class ChangedKeysPage
{
    /// <summary>A page ends with the revision that reaches this size.</summary>
    public const int BytesTarget = 256 * 1024;

    // A single revision that exceeds this size is not indexed.
    private const int BytesMax = 4 * BytesTarget;
    private const int ChangeOverheadBytes = 20;

    private readonly byte[] _concatenatedKeys;
    private readonly (long Revision, int KeyEnd)[] _changes;
    private readonly ChangesByKeyIndex? _keyIndex;

    /// <summary>
    /// Reads the keys of the revisions from <paramref name="startRevision"/>, and stops before <paramref name="endRevisionMax"/> at the latest.
    /// </summary>
    public ChangedKeysPage(MvccReadTransaction view, long startRevision, long endRevisionMax)
    {
        ArrayBufferWriter<byte> keys = new();
        List<(long Revision, int KeyEnd)> changes = [];
        long endRevision = Math.Min(endRevisionMax, view.Revision + 1);
        view.VisitChanges(startRevision, (revision, _, key) =>
        {
            long pageBytes = keys.WrittenCount + ((long)changes.Count * ChangeOverheadBytes);
            if (revision >= endRevision || pageBytes >= BytesMax || (pageBytes >= BytesTarget && revision != changes[^1].Revision))
            {
                endRevision = Math.Min(endRevision, revision);
                return false;
            }
            keys.Write(key);
            changes.Add((revision, keys.WrittenCount));
            return true;
        });
        _changes = [.. changes.TakeWhile(change => change.Revision < endRevision)];
        _concatenatedKeys = keys.WrittenSpan[..(_changes.Length == 0 ? 0 : _changes[^1].KeyEnd)].ToArray();
        _keyIndex = endRevision > startRevision ? new ChangesByKeyIndex(_changes.Length, KeyAt) : null;
        (StartRevision, EndRevisionExclusive) = (startRevision, Math.Max(endRevision, startRevision + 1));
    }

    public long StartRevision { get; }

    /// <summary>The revision after the last one.</summary>
    public long EndRevisionExclusive { get; }

    public long SizeBytes => 256 + _concatenatedKeys.Length + ((long)_changes.Length * ChangeOverheadBytes);

    /// <summary>Whether the page is so small that rereading it costs less than caching it.</summary>
    public bool IsTooSmallToCache => _keyIndex is not null && _changes.Length < 256 && SizeBytes < BytesTarget;

    /// <summary>Returns the revisions that changed keys in a range, ascending. Returns null if there are many, or if the page has no index.</summary>
    public IEnumerable<long>? FindRevisionsChanging(KeyRange keyRange) =>
        _keyIndex?.FindChangeIndexes(keyRange)?.Select(index => _changes[index].Revision).Distinct();

    private ReadOnlyMemory<byte> KeyAt(int index) =>
        _concatenatedKeys.AsMemory((index == 0 ? 0 : _changes[index - 1].KeyEnd).._changes[index].KeyEnd);
}

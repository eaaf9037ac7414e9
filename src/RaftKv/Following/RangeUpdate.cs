using RaftKv.Watch;

namespace RaftKv;

/// <summary>What brings a copy of a range to a revision.</summary>
/// <param name="Revision">The revision.</param>
/// <param name="Changes">The changes in order. A null pair is a deletion.</param>
/// <param name="Events">The watch's events behind the changes, or null if the range was read.</param>
internal readonly record struct RangeUpdate(long Revision, IEnumerable<(string Key, KeyValue? Pair)> Changes, IReadOnlyList<WatchEvent>? Events)
{
    /// <summary>Whether the changes are all pairs of the range, so that any other key is gone.</summary>
    public bool ReplacesAll => Events is null;
}

using System.Runtime.CompilerServices;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>The latest counts of ranges at past revisions, which never change. Any thread may use it.</summary>
/// <remarks>
/// The next page of a listing asks for a part of the range that the previous page has counted. Each listing keeps one slot, by replacing the count
/// that it has used. A lost race or an evicted count only costs time.
/// </remarks>
internal sealed class PastCountCache
{
    private const int Slots = 64;

    private static readonly ConditionalWeakTable<TreeStore, PastCountCache> ByStore = [];

    private readonly Entry?[] _entries = new Entry?[Slots];
    private uint _lastSlot;

    public static PastCountCache Of(TreeStore store) => ByStore.GetValue(store, static _ => new PastCountCache());

    /// <summary>Returns the count of a range that contains an interval. If several such ranges are nested, it is the innermost.</summary>
    public Entry? FindEnclosing(KeyInterval interval, long revision)
    {
        Entry? found = null;
        for (int slot = 0; slot < Slots; slot++)
        {
            if (Volatile.Read(ref _entries[slot]) is { } entry && entry.Revision == revision && entry.Interval.Contains(interval)
                && (found is null || found.Interval.Contains(entry.Interval)))
                found = entry;
        }
        return found;
    }

    /// <summary>Remembers a count at a committed revision, in place of the one that it was derived from, if any.</summary>
    public void Add(KeyInterval interval, long revision, long count, Entry? source)
    {
        if (interval.Start.Length + interval.End.Length > 2 * MvccStore.KeyBytesMax)
            return;
        int slot = source?.Slot ?? (int)(Interlocked.Increment(ref _lastSlot) % Slots);
        Volatile.Write(ref _entries[slot], new Entry(interval.Copy(), revision, count, slot));
    }

    internal sealed record Entry(KeyInterval Interval, long Revision, long Count, int Slot);
}

using RaftKv.Watch;

namespace RaftKv;

/// <summary>Merges a read of a range with a watch that started before it, so that the read may outlast the history.</summary>
/// <remarks>
/// After a compaction, the read continues at a newer revision, so its pages can be ahead of the watch. A page that has a later put shows that by
/// the put's revision. A page that lacks a key because of a later deletion leaves fewer keys than the watch has counted. In both cases, the watch
/// has an event to come. Otherwise the merged pairs are exactly the range at the watch's revision, so no progress report is needed.
/// Pages and batches may be added concurrently, but not during <see cref="TryMerge"/>.
/// </remarks>
/// <param name="startRevision">The revision after which the watch starts.</param>
/// <param name="startCount">The number of keys at that revision.</param>
internal sealed class RangeLoad(long startRevision, long startCount)
{
    // The last event of each key that is not merged yet.
    private readonly Dictionary<string, KeyValue?> _changes = [];
    private long _watchedRevision = startRevision;
    private long _watchedCount = startCount;
    private Pages? _pages;

    /// <summary>Reads all pages, at the given revision for as long as the history has it.</summary>
    public static async Task<Pages> ReadPagesAsync(IKeyValueStore store, KeyRange range, long revision, CancellationToken cancellationToken)
    {
        Dictionary<string, KeyValue> pairs = [];
        KeyValue? lastPair = null;
        long newestPut = 0;
        for (RangeOptions options = new() { Revision = revision }; ; options = RangeOptions.Default)
        {
            try
            {
                KeyRange unread = lastPair is null ? range : range.RemainderAfter(lastPair.Key);
                await foreach (KeyValue pair in store.EnumerateAsync(unread, options, cancellationToken).ConfigureAwait(false))
                {
                    pairs[pair.KeyText] = lastPair = pair;
                    newestPut = Math.Max(newestPut, pair.ModRevision);
                }
                return new Pages(pairs, newestPut, IsOneRevision: options.Revision == revision);
            }
            catch (CompactedException)
            {
                // The rest is read at the latest revision.
            }
        }
    }

    public void Add(Pages pages) => _pages = pages;

    public void Add(WatchBatch batch)
    {
        foreach (WatchEvent change in batch.Events)
        {
            _changes[KeyTextDecoder.Decode(change.Key.Span)] = change.Current;
            _watchedCount += change.Current switch { null => -1, { Version: 1 } => 1, _ => 0 };
        }
        _watchedRevision = batch.Revision;
    }

    /// <summary>Returns the whole range at one revision, or null if pages or events are missing.</summary>
    public RangeUpdate? TryMerge()
    {
        if (_pages is not var (pairs, newestPut, isOneRevision))
            return null;
        foreach ((string key, KeyValue? pair) in _changes)
        {
            if (pair is null)
                pairs.Remove(key);
            else
                pairs[key] = pair;
        }
        _changes.Clear();
        return isOneRevision || (newestPut <= _watchedRevision && pairs.Count == _watchedCount)
            ? new RangeUpdate(_watchedRevision, pairs.Select(static pair => (pair.Key, (KeyValue?)pair.Value)), Events: null)
            : null;
    }

    /// <param name="Pairs">The pairs by key.</param>
    /// <param name="NewestPut">The highest <see cref="KeyValue.ModRevision"/> among the pairs.</param>
    /// <param name="IsOneRevision">Whether all pages were read at the start revision.</param>
    public sealed record Pages(Dictionary<string, KeyValue> Pairs, long NewestPut, bool IsOneRevision);
}

using RaftKv.Watch;

namespace RaftKv;

/// <summary>Reads the existing keys of a feed into its buffer, in pages that are as large as the budget allows.</summary>
internal sealed class FeedPageReader(IKeyValueStore store, KeyRange keys, FeedBuffer buffer)
{
    private const int LargePageBytes = 1024 * 1024;
    private const int SmallPageBytes = 16 * 1024;
    private const int PageKeysMax = 1000;
    private const int PageGrowthMax = 8;

    private ReadOnlyMemory<byte> _lastKey;

    // A server limits a page only by keys, so a client's pages start with one and grow. An embedded store also limits their bytes.
    private int _pageKeysMax = StoreContext.Of(store).IsEmbedded ? PageKeysMax : 1;
    private long _bytesPerKey = 1;
    private long _sendingBytes;

    /// <summary>Makes the next page begin after a key.</summary>
    public void ContinueAfter(ReadOnlyMemory<byte> key) => _lastKey = key;

    /// <summary>Whether the next page begins after a key.</summary>
    public bool IsPast(ReadOnlyMemory<byte> key) => key.Span.SequenceCompareTo(_lastKey.Span) <= 0;

    /// <summary>Makes the next page begin after the first keys of the range.</summary>
    public async Task SkipAsync(long revision, long count, CancellationToken cancellationToken)
    {
        RangeOptions options = new() { Revision = revision, KeysOnly = true };
        await foreach (KeyValue pair in store.EnumerateAsync(keys, options, cancellationToken).ConfigureAwait(false))
        {
            _lastKey = pair.Key;
            if (--count == 0)
                return;
        }
    }

    /// <summary>Replaces the buffer's chunk with the next page.</summary>
    /// <param name="revision">The revision to read.</param>
    /// <param name="getSharingKey">Identifies the page among all feeds of the store.</param>
    /// <param name="cancellationToken">Cancels the read, or the wait for memory.</param>
    public async Task LoadAsync(long revision, Func<object> getSharingKey, CancellationToken cancellationToken)
    {
        // After a large value, the next one is probably large too. It is not read without room for it.
        int pageBytes = buffer.TryReserve(LargePageBytes + _sendingBytes) ? LargePageBytes : buffer.TryReserve(_sendingBytes) ? SmallPageBytes : 0;
        if (pageBytes == 0 || !await TryHoldPageAsync(revision, pageBytes, cancellationToken).ConfigureAwait(false))
        {
            await buffer.HoldSharedAsync(getSharingKey(), () => ReadAsync(revision, SmallPageBytes, cancellationToken), cancellationToken)
                .ConfigureAwait(false);
        }
    }

    // A separate method, so that a page which does not fit is not referenced during the wait for memory.
    private async Task<bool> TryHoldPageAsync(long revision, int pageBytes, CancellationToken cancellationToken) =>
        buffer.TryHold(await ReadAsync(revision, pageBytes, cancellationToken).ConfigureAwait(false));

    private async Task<FeedChunk> ReadAsync(long revision, int pageBytes, CancellationToken cancellationToken)
    {
        int limit = (int)Math.Min((pageBytes / _bytesPerKey) + 1, _pageKeysMax);
        RangeOptions options = new() { Revision = revision, Limit = limit, PageSize = limit };
        List<WatchEvent> puts = [];
        long bytes = 0;
        KeyRange unreadKeys = _lastKey.IsEmpty ? keys : keys.RemainderAfter(_lastKey);
        await foreach (KeyValue pair in store.EnumerateAsync(unreadKeys, options, cancellationToken).ConfigureAwait(false))
        {
            puts.Add(new WatchEvent { Kind = WatchEventKind.Put, Key = pair.Key, Revision = pair.ModRevision, Current = pair });
            bytes += FeedChunk.SizeOf(puts[^1]);
            if (bytes >= pageBytes)
                break;
        }
        FeedChunk page = new(puts, revision) { IsLastPage = keys.IsSingle || (puts.Count < limit && bytes < pageBytes) };
        _bytesPerKey = Math.Max(1, bytes / Math.Max(1, puts.Count));
        _pageKeysMax = Math.Min(PageGrowthMax * _pageKeysMax, PageKeysMax);
        _sendingBytes = page.SendingBytes;
        return page;
    }
}

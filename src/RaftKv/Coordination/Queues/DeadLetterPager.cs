namespace RaftKv.Coordination;

/// <summary>Reads the records of a queue's dead letters. Later dead letters are ignored, so that it ends even while items keep failing.</summary>
/// <remarks>
/// For each page, etcd counts all remaining keys, so the pages are large. With a filter by revision, etcd would also load all remaining values.
/// </remarks>
internal sealed class DeadLetterPager(IKeyValueStore store, QueueKeyLayout keyLayout, bool keysOnly)
{
    private readonly RangeOptions _pageOptions = new() { KeysOnly = keysOnly, Limit = keysOnly ? 5000 : 1000 };
    private KeyRange? _remainingRange = keyLayout.DeadLetters.AllKeys;
    private long? _startRevision;

    /// <summary>Returns the next records, or null after the last.</summary>
    public async ValueTask<KeyValue[]?> ReadNextAsync(CancellationToken cancellationToken)
    {
        if (_remainingRange is null)
            return null;
        RangeResult page = await store.RangeAsync(_remainingRange, _pageOptions, cancellationToken).InPlace();
        _startRevision ??= page.Revision;
        _remainingRange = page.More ? _remainingRange.RemainderAfter(page.Items[^1].Key) : null;
        return [.. page.Items.Where(pair => pair.ModRevision <= _startRevision && keyLayout.DeadLetters.FindId(pair.Key.Span) is not null)];
    }
}

namespace RaftKv.Hosting.Settings;

/// <summary>
/// Tracks whether the live settings under a prefix have caught up with the store since startup. A rejected value counts as processed.
/// </summary>
internal sealed class SettingsCatchUpTracker(string? storeKey, string prefix)
{
    private volatile PublishedSettingsProgress? _publishedProgress;
    private volatile CatchUpTarget? _target;
    private volatile bool _isCaughtUpOrStopped;

    public string? StoreKey => storeKey;

    /// <summary>Records that all changes up to a revision are processed, and the number of keys at that revision.</summary>
    public void RecordPublished(long revision, int keyCount) => _publishedProgress = new PublishedSettingsProgress(revision, keyCount);

    /// <summary>Marks the feed as stopped, so that readiness no longer waits for it.</summary>
    public void MarkStopped() => _isCaughtUpOrStopped = true;

    /// <summary>
    /// Compares the progress with the store's state at the first call, so that constantly changing settings cannot delay readiness forever.
    /// </summary>
    public async ValueTask<bool> HasCaughtUpAsync(IKeyValueStore store, CancellationToken cancellationToken)
    {
        if (_isCaughtUpOrStopped)
            return true;
        if (_target is not { } target)
        {
            RangeOptions options = new() { Serializable = true, KeysOnly = true };
            RangeResult rangeResult = await store.RangeAsync(KeyRange.Prefix(prefix), options, cancellationToken).ConfigureAwait(false);
            long lastPutRevision = rangeResult.Items.Select(static pair => pair.ModRevision).DefaultIfEmpty().Max();
            _target = target = new CatchUpTarget(rangeResult.Revision, lastPutRevision, rangeResult.Items.Count);
        }
        // The watch skips writes to other keys, so it may never reach the target revision. It is enough to have seen the last put and to have the
        // same number of keys, which proves that no deletion is missing.
        if (_publishedProgress is { } progress
            && (progress.Revision >= target.Revision || (progress.Revision >= target.LastPutRevision && progress.KeyCount == target.KeyCount)))
            _isCaughtUpOrStopped = true;
        return _isCaughtUpOrStopped;
    }

    private sealed record PublishedSettingsProgress(long Revision, int KeyCount);

    private sealed record CatchUpTarget(long Revision, long LastPutRevision, int KeyCount);
}

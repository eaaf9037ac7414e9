using RaftKv.Node.Telemetry;

namespace RaftKv.Coordination;

/// <summary>Detects that a holder's key was deleted or detached from its lease, while the lease is still valid.</summary>
/// <param name="store">The store.</param>
/// <param name="timeProvider">The clock.</param>
/// <param name="key">The key.</param>
/// <param name="isStillOwned">Whether a pair read from the key still belongs to the holder.</param>
/// <param name="onLost">Notifies the holder of the loss.</param>
/// <param name="endedToken">Canceled when the hold ends.</param>
internal sealed class KeyLossMonitor(
    IKeyValueStore store, TimeProvider timeProvider, ReadOnlyMemory<byte> key, Func<KeyValue, bool> isStillOwned, Action onLost,
    CancellationToken endedToken)
{
    // The key is watched only after this time. Most holds end sooner, and so need neither a read nor a watch.
    private static readonly TimeSpan WatchStartDelay = TimeSpan.FromMilliseconds(100);

    private readonly long _startedAt = timeProvider.GetTimestamp();
    private int _isWatching;
    private volatile bool _isHolderDeletingKey;

    /// <summary>Whether the holder itself is deleting the key, so that a deletion is not a loss.</summary>
    public bool IsHolderDeletingKey
    {
        get => _isHolderDeletingKey;
        set => _isHolderDeletingKey = value;
    }

    /// <summary>Whether it is time to <see cref="StartWatching"/>.</summary>
    public bool ShouldStartWatch => Volatile.Read(ref _isWatching) == 0 && timeProvider.GetElapsedTime(_startedAt) >= WatchStartDelay;

    /// <summary>Watches the key until the hold ends. A second call does nothing.</summary>
    public void StartWatching()
    {
        if (Interlocked.Exchange(ref _isWatching, 1) == 0)
            _ = WatchAsync();
    }

    /// <summary>Reads the key once. A watch alone reports nothing while its member is partitioned, or while the thread pool is blocked.</summary>
    public async ValueTask CheckOwnershipAsync()
    {
        try
        {
            await ReadRevisionIfOwnedAsync().InPlace();
        }
        catch (Exception failure) when (IsRequestFailure(failure))
        {
            // The next keep-alive checks again. If none succeeds, the hold expires.
        }
    }

    private async Task WatchAsync()
    {
        TraceSuppressor.Suppress();
        try
        {
            while (await CoordinationRules.RetryTransientFailuresAsync(ReadRevisionIfOwnedAsync, timeProvider, endedToken).InPlace() is { } revision)
                await KeyChangeWaiter.WaitForChangeAsync(store, KeyRange.Single(key), revision, onlyDeletes: false, endedToken).InPlace();
        }
        catch (Exception failure) when (TransientFailureClassifier.IsDecoratorFailure(failure))
        {
            // If the hold lasts that long, the lease pool starts the watch again.
            await CoordinationRules.DelayRetryAsync(timeProvider, CancellationToken.None).InPlace();
            Volatile.Write(ref _isWatching, 0);
        }
        catch (Exception failure) when (IsRequestFailure(failure))
        {
            // The hold has ended, or the store rejects the watch. Without a watch, the key is still checked after each keep-alive.
        }
    }

    // Returns the revision at which the key was intact, or null if it is not.
    private async ValueTask<long?> ReadRevisionIfOwnedAsync()
    {
        RangeResult rangeResult = await store.RangeAsync(KeyRange.Single(key), cancellationToken: endedToken).InPlace();
        if (rangeResult.Items is [var pair] && isStillOwned(pair))
            return rangeResult.Revision;
        if (!IsHolderDeletingKey)
            onLost();
        return null;
    }

    private static bool IsRequestFailure(Exception failure) =>
        failure is OperationCanceledException || TransientFailureClassifier.IsRequestFailure(failure);
}

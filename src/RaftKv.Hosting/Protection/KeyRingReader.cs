namespace RaftKv.Hosting.Protection;

/// <summary>Reads the data protection keys for callers that block, without letting them starve the thread pool.</summary>
/// <remarks>
/// In its first two minutes, data protection reads the keys again for each cookie with an unknown key, one request after another, and each blocks a
/// thread. If the store is slow, they get the previous result or failure. Later reads block only one thread, and always wait for the store.
/// </remarks>
internal sealed class KeyRingReader(IKeyValueStore store, string prefix, TimeProvider time)
{
    private static readonly TimeSpan FallbackPeriod = TimeSpan.FromMinutes(2.5);
    private static readonly TimeSpan BlockingTimeMax = TimeSpan.FromMilliseconds(250);

    private readonly AsyncLocal<bool> _isWebRequest = new();
    private readonly Lock _lock = new();
    private volatile Exception? _lastFailure;
    private volatile bool _isPreloading = true;
    private volatile Task? _overdueRead;
    private long? _preloadedAt;
    private RangeResult? _recent;
    private int _writeCount;

    public TimeSpan RequestTimeout => StoreContext.Of(store).RequestTimeout;

    public TimeProvider StoreClock => StoreContext.Of(store).Clock;

    /// <summary>Whether the keys were preloaded so long ago that web requests are treated like any other caller.</summary>
    public bool IsStartupOver
    {
        get
        {
            lock (_lock)
                return _preloadedAt is { } timestamp && time.GetElapsedTime(timestamp) > FallbackPeriod;
        }
    }

    /// <summary>Marks the calling asynchronous method as a web request. Other callers always wait for a linearizable read.</summary>
    public void EnterWebRequest() => _isWebRequest.Value = true;

    public Task PreloadAsync(CancellationToken cancellationToken) => ReadAsync(cancellationToken);

    public void EndPreloading()
    {
        _isPreloading = false;
        lock (_lock)
            _preloadedAt = time.GetTimestamp();
    }

    public RangeResult Read() => ReadAsync(CancellationToken.None).GetAwaiter().GetResult();

    /// <param name="isUsable">Whether an earlier result may replace a slow read.</param>
    public RangeResult ReadOrGetRecent(Func<RangeResult, bool> isUsable)
    {
        if (!_isWebRequest.Value || IsStartupOver)
            return Read();
        RangeResult? recent = Volatile.Read(ref _recent) is { } keys && isUsable(keys) ? keys : null;
        if (_lastFailure is not { } failure)
            return recent is null ? Read() : TryReadQuickly() ?? recent;
        // While the keys are being preloaded, the loader finds out when the store responds again.
        return (_isPreloading ? null : TryReadQuickly()) ?? recent ?? throw new RaftKvException(
            $"The data protection keys are not loaded yet. Try again when the store is available. {failure.Message}",
            WriteOutcome.NotApplied, inner: failure)
        {
            Error = (failure as RaftKvException)?.Error ?? RaftKvError.Timeout,
        };
    }

    /// <summary>Call it after a write, so that this replica always sees its own keys and revocations.</summary>
    public void ForgetRecent()
    {
        lock (_lock)
        {
            _writeCount++;
            _recent = null;
        }
    }

    // Returns null if the store is slow.
    private RangeResult? TryReadQuickly()
    {
        if (_overdueRead is { IsCompleted: false })
            return null;
        Task<RangeResult> read = ReadAsync(CancellationToken.None);
        if (Task.WaitAny([read], BlockingTimeMax) == 0)
            return read.GetAwaiter().GetResult();
        // No caller is left to receive a failure. The member or client logs the outage.
        _overdueRead = read.ContinueWith(
            static task => task.Exception, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        return null;
    }

    private async Task<RangeResult> ReadAsync(CancellationToken cancellationToken)
    {
        int writeCount = Volatile.Read(ref _writeCount);
        try
        {
            RangeResult keys = await store.RangeAsync(KeyRange.Prefix(prefix), options: null, cancellationToken).InPlace();
            _lastFailure = null;
            lock (_lock)
            {
                if (writeCount == _writeCount && keys.Revision >= (_recent?.Revision ?? 0))
                    _recent = keys;
            }
            return keys;
        }
        catch (Exception failure)
        {
            _lastFailure = failure;
            throw;
        }
    }
}

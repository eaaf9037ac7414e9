using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using RaftKv.Coordination;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>
/// Keeps an immutable copy of a range up to date. It starts a watch, reads the range, and merges both. If the watch's revision is compacted, it
/// starts again.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="range">The keys.</param>
/// <param name="applyUpdate">Builds the next copy from the previous one, which is null at first.</param>
/// <param name="timeProvider">The clock for retry delays.</param>
/// <param name="ownerName">The object name for <see cref="ObjectDisposedException"/>.</param>
[SuppressMessage("Design", "CA1001", Justification = "Without a timer its source holds nothing.")]
internal sealed class WatchedRangeCache<TCopy>(
    IKeyValueStore store, KeyRange range, Func<TCopy?, RangeUpdate, TCopy> applyUpdate, TimeProvider timeProvider, string ownerName)
    where TCopy : class
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(250);

    private readonly CancellationTokenSource _stopSource = new();
    private readonly ProgressDemand _progressDemand = new();

    // The read and the watch run concurrently, and either can complete a load.
    private readonly Lock _updateLock = new();
    private RangeLoad? _load;
    private bool _needsLoad = true;
    private TaskCompletionSource _changedSignal = NewSignal();
    private TCopy? _current;
    private long _revision = -1;
    private Exception? _watchEndReason;
    private Exception? _failure;
    private string? _retriedFailureMessage;

    /// <summary>The latest copy. After <see cref="StartInBackground"/>, it is null until <see cref="IsLoaded"/> is true.</summary>
    public TCopy Current => Volatile.Read(ref _current)!;

    public bool IsLoaded => Volatile.Read(ref _current) is not null;

    /// <summary>The message of the last failure that was retried, or null.</summary>
    public string? RetriedFailureMessage => Volatile.Read(ref _retriedFailureMessage);

    /// <summary>The reason why the updates have ended, or null while they continue.</summary>
    public Exception? WatchEndReason => Volatile.Read(ref _watchEndReason);

    /// <summary>Like <see cref="WatchEndReason"/>, but null if the owner stopped the updates.</summary>
    public Exception? Failure => Volatile.Read(ref _failure);

    /// <summary>Completes when the updates have ended.</summary>
    public Task Completion { get; private set; } = Task.CompletedTask;

    /// <summary>Reads the range, and starts to watch it.</summary>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        Completion = RunWatchLoopAsync(isHosted: false);
        try
        {
            await WaitAsync(0, cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            await StopAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Starts to read and watch the range. The first read is retried like any later one.</summary>
    public void StartInBackground() => Completion = RunWatchLoopAsync(isHosted: true);

    /// <summary>Yields the current copy, and then each newer one. Changes in quick succession may be combined.</summary>
    public async IAsyncEnumerable<TCopy> StreamSnapshotsAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        TCopy? lastYieldedCopy = null;
        while (true)
        {
            Task changedTask = Volatile.Read(ref _changedSignal).Task;
            if (Volatile.Read(ref _current) is { } currentCopy && currentCopy != lastYieldedCopy)
                yield return lastYieldedCopy = currentCopy;
            else if (WatchEndReason is { } reason)
                throw reason;
            else
                await changedTask.OrCanceled(cancellationToken).ConfigureAwait(false);
        }
    }

    public async ValueTask StopAsync()
    {
        await _stopSource.CancelAsync().ConfigureAwait(false);
        await Completion.ConfigureAwait(false);
    }

    /// <summary>Waits for the first copy that includes a revision.</summary>
    public async Task<TCopy> WaitAsync(long revision, CancellationToken cancellationToken)
    {
        if (Includes(revision))
            return Current;
        _progressDemand.AddWaiter();
        try
        {
            while (true)
            {
                Task changedTask = Volatile.Read(ref _changedSignal).Task;
                Exception? endReason = WatchEndReason;
                if (Includes(revision))
                    return Current;
                if (endReason is not null)
                    ExceptionDispatchInfo.Throw(endReason);
                await changedTask.OrCanceled(cancellationToken).ConfigureAwait(false);
            }
        }
        finally
        {
            _progressDemand.RemoveWaiter();
        }
    }

    /// <summary>Waits for the first copy that includes a revision. If a leader is required, the wait ends when none is reached.</summary>
    public Task<TCopy> WaitAsync(long revision, bool requiresLeader, CancellationToken cancellationToken) => requiresLeader
        ? StoreContext.Of(store).RequireLeaderAsync(token => WaitAsync(revision, token), range, cancellationToken)
        : WaitAsync(revision, cancellationToken);

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private bool Includes(long revision) => Volatile.Read(ref _revision) >= Math.Max(0, revision);

    // The watch that starts before the read also continues after it. A new one could find its revision compacted already.
    private async Task LoadAndWatchAsync()
    {
        RangeResult start = await store.RangeAsync(range, new RangeOptions { CountOnly = true }, _stopSource.Token).ConfigureAwait(false);
        _load = new RangeLoad(start.Revision, start.Count);
        using CancellationTokenSource watchSource = CancellationTokenSource.CreateLinkedTokenSource(_stopSource.Token);
        Task watchTask = WatchAsync(start.Revision, watchSource.Token);
        try
        {
            await ReadPagesAsync(start.Revision).ConfigureAwait(false);
        }
        catch
        {
            await watchSource.CancelAsync().ConfigureAwait(false);
            await watchTask.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
        await watchTask.ConfigureAwait(false);
    }

    private async Task ReadPagesAsync(long revision)
    {
        RangeLoad.Pages pages = await RangeLoad.ReadPagesAsync(store, range, revision, _stopSource.Token).ConfigureAwait(false);
        lock (_updateLock)
        {
            _load!.Add(pages);
            PublishIfLoaded(_load);
        }
    }

    private async Task WatchAsync(long afterRevision, CancellationToken cancellationToken)
    {
        WatchOptions options = new() { FromRevision = afterRevision + 1, ReportsProgress = true, ProgressDemand = _progressDemand };
        await foreach (WatchBatch batch in store.WatchAsync(range, options, cancellationToken).ConfigureAwait(false))
        {
            lock (_updateLock)
            {
                if (_load is null)
                {
                    Publish(new RangeUpdate(batch.Revision, batch.Events.Select(ToChange), ReplacesAll: false));
                    continue;
                }
                _load.Add(batch);
                PublishIfLoaded(_load);
            }
        }
    }

    // A decorator's exception ends a copy that a caller has opened, and that caller gets it. Nobody could open a hosted copy again, so it retries.
    private async Task RunWatchLoopAsync(bool isHosted)
    {
        while (true)
        {
            try
            {
                await (_needsLoad ? LoadAndWatchAsync() : WatchAsync(_revision, _stopSource.Token)).ConfigureAwait(false);
            }
            catch (CompactedException)
            {
                // The watch was interrupted for so long that its revision was compacted.
                _needsLoad = true;
            }
            catch (Exception failure) when ((isHosted || (IsLoaded && failure is RaftKvException))
                && TransientFailureClassifier.IsTransient(failure) && !_stopSource.IsCancellationRequested)
            {
                Volatile.Write(ref _retriedFailureMessage, failure.Message);
                await InPlaceTask.DelayCanceledOnPool(RetryDelay, timeProvider, _stopSource.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (Exception reason)
            {
                Volatile.Write(ref _failure, _stopSource.IsCancellationRequested ? null : reason);
                Volatile.Write(ref _watchEndReason, _failure ?? new ObjectDisposedException(ownerName));
                SignalChanged();
                return;
            }
        }
    }

    private static (string, KeyValue?) ToChange(WatchEvent change) => (KeyTextDecoder.Decode(change.Key.Span), change.Current);

    private void PublishIfLoaded(RangeLoad load)
    {
        if (load.TryMerge() is not { } update)
            return;
        Publish(update);
        (_load, _needsLoad) = (null, false);
    }

    private void Publish(RangeUpdate update)
    {
        Volatile.Write(ref _current, applyUpdate(_current, update));
        Volatile.Write(ref _revision, update.Revision);
        SignalChanged();
    }

    private void SignalChanged() => Interlocked.Exchange(ref _changedSignal, NewSignal()).SetResult();
}

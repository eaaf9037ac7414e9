using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using RaftKv.Coordination;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>
/// Keeps an immutable copy of a range up to date. It reads the range at one revision and then watches it. If the watch's revision is compacted, it
/// reads the range again.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="range">The keys.</param>
/// <param name="applyChanges">
/// Builds the next copy from the previous one (null after a full read), the changes (a null pair is a deletion) and the revision.
/// </param>
/// <param name="timeProvider">The clock for retry delays.</param>
/// <param name="ownerName">The object name for <see cref="ObjectDisposedException"/>.</param>
[SuppressMessage("Design", "CA1001", Justification = "Without a timer its source holds nothing.")]
internal sealed class WatchedRangeCache<TCopy>(
    IKeyValueStore store, KeyRange range, Func<TCopy?, IEnumerable<(string Key, KeyValue? Pair)>, long, TCopy> applyChanges,
    TimeProvider timeProvider,
    string ownerName)
    where TCopy : class
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(250);

    private readonly CancellationTokenSource _stopSource = new();
    private TaskCompletionSource _changedSignal = NewSignal();
    private TCopy? _current;
    private long _revision;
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
        await ReloadAsync(cancellationToken).ConfigureAwait(false);
        Completion = RunWatchLoopAsync(isHosted: false);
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

    /// <summary>Waits for the first copy that meets a condition.</summary>
    public async Task<TCopy> WaitAsync(Func<TCopy, bool> condition, CancellationToken cancellationToken)
    {
        // The operators of System.Linq.AsyncEnumerable would capture the caller's synchronization context.
        await foreach (TCopy copy in StreamSnapshotsAsync(cancellationToken).ConfigureAwait(false))
        {
            if (condition(copy))
                return copy;
        }
        throw new UnreachableException();
    }

    /// <summary>Waits for the first copy that meets a condition. If a leader is required, the wait ends when none is reached.</summary>
    public Task<TCopy> WaitAsync(Func<TCopy, bool> condition, bool requiresLeader, CancellationToken cancellationToken) => requiresLeader
        ? StoreEnvironment.LeaderLossMonitorOf(store).GuardAsync(token => WaitAsync(condition, token), range, cancellationToken)
        : WaitAsync(condition, cancellationToken);

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private async Task ReloadAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            long revision = (await store.RangeAsync(range, new RangeOptions { CountOnly = true }, cancellationToken).ConfigureAwait(false)).Revision;
            List<(string, KeyValue?)> pairs = [];
            try
            {
                RangeOptions rangeOptions = new() { Revision = revision };
                await foreach (KeyValue pair in store.EnumerateAsync(range, rangeOptions, cancellationToken).ConfigureAwait(false))
                    pairs.Add((pair.KeyText, pair));
                ApplyAndPublish(null, pairs, revision);
                return;
            }
            catch (CompactedException)
            {
                // The revision was compacted during the read, so the read starts again.
            }
        }
    }

    // A decorator's exception ends a copy that a caller has opened, and that caller gets it. Nobody could open a hosted copy again, so it retries.
    private async Task RunWatchLoopAsync(bool isHosted)
    {
        for (bool needsReload = isHosted; ;)
        {
            try
            {
                if (needsReload)
                    await ReloadAsync(_stopSource.Token).ConfigureAwait(false);
                needsReload = false;
                WatchOptions watchOptions = new() { FromRevision = _revision + 1, ReportsProgress = true };
                await foreach (WatchBatch batch in store.WatchAsync(range, watchOptions, _stopSource.Token).ConfigureAwait(false))
                    ApplyAndPublish(Current, batch.Events.Select(ToChange), batch.Revision);
            }
            catch (CompactedException)
            {
                // The watch was interrupted for so long that its revision was compacted.
                needsReload = true;
            }
            catch (Exception failure) when ((isHosted || failure is RaftKvException) && TransientFailureClassifier.IsTransient(failure)
                && !_stopSource.IsCancellationRequested)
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

    private void ApplyAndPublish(TCopy? previous, IEnumerable<(string, KeyValue?)> changes, long revision)
    {
        Volatile.Write(ref _current, applyChanges(previous, changes, revision));
        _revision = revision;
        SignalChanged();
    }

    private void SignalChanged() => Interlocked.Exchange(ref _changedSignal, NewSignal()).SetResult();
}

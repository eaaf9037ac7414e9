using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using RaftKv.Coordination;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>Keeps an immutable copy of a range up to date, and lets readers wait for it.</summary>
/// <param name="store">The store.</param>
/// <param name="range">The keys.</param>
/// <param name="applyUpdate">Builds the next copy from the previous one, which is null at first.</param>
/// <param name="ownerName">The object name for <see cref="ObjectDisposedException"/>.</param>
[SuppressMessage("Design", "CA1001", Justification = "Without a timer its source holds nothing.")]
internal sealed class WatchedRangeCache<TCopy>(
    IKeyValueStore store, KeyRange range, Func<TCopy?, RangeUpdate, TCopy> applyUpdate, string ownerName)
    where TCopy : class
{
    private readonly CancellationTokenSource _stopSource = new();
    private readonly ProgressDemand _progressDemand = new();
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
        Completion = FollowAsync(isHosted: false);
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
    public void StartInBackground() => Completion = FollowAsync(isHosted: true);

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

    private async Task FollowAsync(bool isHosted)
    {
        try
        {
            FollowerOptions options = new(StoreContext.Of(store).Clock, ShouldRetry) { ProgressDemand = _progressDemand };
            await new RangeFollower(store, range, options, _stopSource.Token).RunAsync(Publish).ConfigureAwait(false);
        }
        catch (Exception reason)
        {
            Volatile.Write(ref _failure, _stopSource.IsCancellationRequested ? null : reason);
            Volatile.Write(ref _watchEndReason, _failure ?? new ObjectDisposedException(ownerName));
            SignalChanged();
        }

        // A decorator's exception ends a copy that a caller has opened, and that caller gets it. Nobody could open a hosted copy again.
        bool ShouldRetry(Exception failure)
        {
            bool retries = (isHosted || (IsLoaded && failure is RaftKvException)) && TransientFailureClassifier.IsTransient(failure);
            if (retries)
                Volatile.Write(ref _retriedFailureMessage, failure.Message);
            return retries;
        }
    }

    private ValueTask Publish(RangeUpdate update)
    {
        Volatile.Write(ref _current, applyUpdate(_current, update));
        Volatile.Write(ref _revision, update.Revision);
        SignalChanged();
        return default;
    }

    private void SignalChanged() => Interlocked.Exchange(ref _changedSignal, NewSignal()).SetResult();
}

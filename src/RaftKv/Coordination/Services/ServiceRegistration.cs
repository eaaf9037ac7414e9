using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using RaftKv.Node.Telemetry;

namespace RaftKv.Coordination;

/// <summary>The registration of a service instance. It is renewed automatically until it is disposed.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Without a timer its source holds nothing.")]
public sealed class ServiceRegistration : IAsyncDisposable
{
    private readonly DistributedWaitQueue _waitQueue;
    private readonly ReadOnlyMemory<byte> _value;
    private readonly TimeSpan _timeToLive;
    private readonly TimeProvider _timeProvider;
    private readonly ILogger _logger;
    private readonly StoreFailureLogFilter _logFilter;
    private readonly CancellationTokenSource _stopSource = new();
    private Task _renewalLoop = Task.CompletedTask;

    internal ServiceRegistration(
        IKeyValueStore store, DistributedWaitQueue waitQueue, ReadOnlyMemory<byte> value, TimeSpan timeToLive, TimeProvider timeProvider)
    {
        (_waitQueue, _value, _timeToLive, _timeProvider) = (waitQueue, value, timeToLive, timeProvider);
        (_logger, _logFilter) = (StoreContext.Of(store).Logger, new StoreFailureLogFilter(store));
    }

    /// <summary>Unregisters the instance.</summary>
    /// <remarks>
    /// Without a quorum, the call returns shortly after the request timeout, and the instance stays listed until its lease expires.
    /// </remarks>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public async ValueTask DisposeAsync()
    {
        _stopSource.Cancel();
        await _renewalLoop.InPlace();
    }

    internal async ValueTask StartAsync(CancellationToken cancellationToken) =>
        _renewalLoop = KeepRegisteredAsync(await RegisterAsync(cancellationToken).InPlace());

    internal void StartInBackground() => _renewalLoop = KeepRegisteredAsync(entry: null);

    private async ValueTask<WaitQueueEntry> RegisterAsync(CancellationToken cancellationToken)
    {
        WaitDeadline noDeadline = new(_timeProvider, Timeout.InfiniteTimeSpan);
        return (await _waitQueue.WaitToAcquireAsync(AcquisitionRule.Unlimited, _value, _timeToLive, noDeadline, cancellationToken).InPlace())
            .WaitEntry!;
    }

    // No caller would see an exception, so this also outlasts errors that an operator must correct, such as a missing permission.
    private async ValueTask<WaitQueueEntry> RegisterWithRetriesAsync()
    {
        _logFilter.Reset();
        for (RetryBackoff backoff = new(_timeProvider); ;)
        {
            try
            {
                return await RegisterAsync(_stopSource.Token).InPlace();
            }
            catch (Exception failure)
                when (TransientFailureClassifier.IsRequestFailure(failure) && !TransientFailureClassifier.IsStoreClosed(failure))
            {
                if (_logFilter.ShouldLog(failure))
                    CoordinationLog.RegistrationDelayed(_logger, _waitQueue.Name, failure.Message);
            }
            await backoff.DelayAsync(_stopSource.Token).InPlace();
        }
    }

    private async Task KeepRegisteredAsync(WaitQueueEntry? entry)
    {
        TraceSuppressor.Suppress();
        try
        {
            while (true)
            {
                entry ??= await RegisterWithRetriesAsync().InPlace();
                await WaitForRegistrationLossAsync(entry).InPlace();
                await entry.ReleaseAsync().InPlace();
                entry = null;
            }
        }
        catch (OperationCanceledException) when (_stopSource.IsCancellationRequested)
        {
            // The registration was disposed.
        }
        catch (Exception failure)
        {
            CoordinationLog.RegistrationEnded(_logger, _waitQueue.Name, failure.Message);
        }
    }

    private async ValueTask WaitForRegistrationLossAsync(WaitQueueEntry entry)
    {
        entry.MarkAcquired();
        using CancellationTokenSource linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(
            entry.EndedToken, _stopSource.Token);
        TaskCompletionSource endedSignal = new();
        using CancellationTokenRegistration cancellationRegistration = linkedCancellation.Token.UnsafeRegister(
            static endedSignal => ((TaskCompletionSource)endedSignal!).TrySetResult(), endedSignal);
        await endedSignal.Task.InPlace();
    }
}

using System.Diagnostics.CodeAnalysis;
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
    private readonly CancellationTokenSource _stopSource = new();
    private Task _renewalLoop = Task.CompletedTask;

    internal ServiceRegistration(DistributedWaitQueue waitQueue, ReadOnlyMemory<byte> value, TimeSpan timeToLive, TimeProvider timeProvider) =>
        (_waitQueue, _value, _timeToLive, _timeProvider) = (waitQueue, value, timeToLive, timeProvider);

    /// <summary>Unregisters the instance.</summary>
    /// <remarks>
    /// Without a quorum, the call returns shortly after the request timeout, and the instance stays listed until its lease expires.
    /// </remarks>
    public async ValueTask DisposeAsync()
    {
        _stopSource.Cancel();
        await _renewalLoop.InPlace();
    }

    internal async ValueTask StartAsync(CancellationToken cancellationToken) =>
        _renewalLoop = KeepRegisteredAsync(await RegisterAsync(cancellationToken).InPlace());

    private async ValueTask<WaitQueueEntry> RegisterAsync(CancellationToken cancellationToken)
    {
        WaitDeadline noDeadline = new(_timeProvider, Timeout.InfiniteTimeSpan);
        return (await _waitQueue.WaitToAcquireAsync(AcquisitionRule.Unlimited, _value, _timeToLive, noDeadline, cancellationToken).InPlace())
            .WaitEntry!;
    }

    private async Task KeepRegisteredAsync(WaitQueueEntry entry)
    {
        TraceSuppressor.Suppress();
        try
        {
            while (true)
            {
                await WaitForRegistrationLossAsync(entry).InPlace();
                await entry.ReleaseAsync().InPlace();
                entry = await CoordinationRules.RetryTransientFailuresAsync(
                    () => RegisterAsync(_stopSource.Token), _timeProvider, _stopSource.Token).InPlace();
            }
        }
        catch (OperationCanceledException) when (_stopSource.IsCancellationRequested)
        {
            // The registration was disposed.
        }
        catch (RaftKvException)
        {
            // The store was closed, or its member has stopped with a fault. The store reports this to its owner, and the instance is no longer
            // listed.
        }
    }

    private async ValueTask WaitForRegistrationLossAsync(WaitQueueEntry entry)
    {
        entry.StartKeyLossMonitor();
        using CancellationTokenSource linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(
            entry.Lease.InternalLostToken, _stopSource.Token);
        TaskCompletionSource endedSignal = new();
        using CancellationTokenRegistration cancellationRegistration = linkedCancellation.Token.UnsafeRegister(
            static endedSignal => ((TaskCompletionSource)endedSignal!).TrySetResult(), endedSignal);
        await endedSignal.Task.InPlace();
    }
}

using System.Diagnostics.CodeAnalysis;
using RaftKv.Node.Telemetry;

namespace RaftKv.Coordination;

/// <summary>The registration of a service instance. It is renewed automatically until it is disposed.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Without a timer its source holds nothing.")]
public sealed class ServiceRegistration : IAsyncDisposable
{
    private readonly WaitQueue _line;
    private readonly ReadOnlyMemory<byte> _value;
    private readonly TimeSpan _timeToLive;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _ending = new();
    private Task _kept = Task.CompletedTask;

    internal ServiceRegistration(WaitQueue line, ReadOnlyMemory<byte> value, TimeSpan timeToLive, TimeProvider time) =>
        (_line, _value, _timeToLive, _time) = (line, value, timeToLive, time);

    /// <summary>Unregisters the instance.</summary>
    /// <remarks>
    /// Without a quorum, the call returns shortly after the request timeout, and the instance stays listed until its lease expires.
    /// </remarks>
    public async ValueTask DisposeAsync()
    {
        _ending.Cancel();
        await _kept.InPlace();
    }

    internal async ValueTask BeginAsync(CancellationToken cancellationToken) => _kept = KeepAsync(await ComeAsync(cancellationToken).InPlace());

    private async ValueTask<WaitEntry> ComeAsync(CancellationToken cancellationToken)
    {
        WaitDeadline endless = new(_time, Timeout.InfiniteTimeSpan);
        return (await _line.WaitAsync(WaitRule.Unlimited, _value, _timeToLive, endless, cancellationToken).InPlace()).WaitEntry!;
    }

    private async Task KeepAsync(WaitEntry place)
    {
        BackgroundTrace.Suppress();
        try
        {
            while (true)
            {
                await UntilEndedAsync(place).InPlace();
                await place.LeaveAsync().InPlace();
                place = await HoldRules.InsistAsync(() => ComeAsync(_ending.Token), _time, _ending.Token).InPlace();
            }
        }
        catch (OperationCanceledException) when (_ending.IsCancellationRequested)
        {
            // The registration was disposed.
        }
        catch (RaftKvException)
        {
            // The store was closed, or its member has stopped with a fault. The store reports this to its owner, and the instance is no longer
            // listed.
        }
    }

    private async ValueTask UntilEndedAsync(WaitEntry place)
    {
        place.Monitor();
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(place.Lease.Ended, _ending.Token);
        TaskCompletionSource ended = new();
        using CancellationTokenRegistration told = either.Token.UnsafeRegister(static ended => ((TaskCompletionSource)ended!).TrySetResult(), ended);
        await ended.Task.InPlace();
    }
}

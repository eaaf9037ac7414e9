using System.Diagnostics.CodeAnalysis;
using Grpc.Core;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Memory;
using RaftKv.Watch;

namespace RaftKv.Etcd.Watching;

/// <summary>
/// Reserves memory for the events that a watch stream sends in one turn of its send loop. If there is not enough memory for a large batch, the batch
/// is put back and read again later.
/// </summary>
internal sealed class WatchMemoryLimiter(ResponseMemoryLimiter responseLimiter, ServerCallContext context)
{
    private MemoryReservation? _reservation;
    private long _bytesNeededForNextPass;

    /// <summary>The maximum size of a batch. It is small enough that many streams can hold one at the same time.</summary>
    public int BatchBytesMax => (int)Math.Clamp(responseLimiter.Pool.BytesMax / 256, 32 * 1024, 1024 * 1024);

    /// <summary>Whether this turn has read a large batch, which ends the turn.</summary>
    public bool HasReadLargeBatch { get; private set; }

    /// <summary>Begins a turn. If the previous turn lacked memory, this waits for it without a timeout.</summary>
    public async ValueTask BeginSendPassAsync(CancellationToken cancellationToken)
    {
        if (_bytesNeededForNextPass > 0)
            SetReservation(
                await responseLimiter.Pool.ReserveAsync(_bytesNeededForNextPass, TimeSpan.MaxValue, cancellationToken).ConfigureAwait(false));
    }

    /// <summary>Reads the next notification of any watch. Returns false if there is none, or no memory for it.</summary>
    public bool TryRead(WatchSet watches, [NotNullWhen(true)] out WatchNews? notification)
    {
        notification = null;
        if (HasReadLargeBatch || !watches.TryRead(out WatchNews? nextNotification))
            return false;
        if (nextNotification.Batch is { } batch
            && ResponseMemoryLimiter.EstimateBytes(batch) is > CallMemoryLimits.SmallMessageBytesMax and long bytes)
        {
            HasReadLargeBatch = true;
            long costBytes = ResponseMemoryLimiter.MemoryCostOf(context, bytes);
            if (_reservation is null && responseLimiter.Pool.TryReserve(costBytes) is { } newReservation)
                SetReservation(newReservation);
            _bytesNeededForNextPass = _reservation?.Bytes >= costBytes ? 0 : Math.Max(_bytesNeededForNextPass, costBytes);
            if (_bytesNeededForNextPass > 0)
            {
                watches.PutBack(nextNotification);
                return false;
            }
        }
        notification = nextNotification;
        return true;
    }

    /// <summary>Ends the turn.</summary>
    public void EndSendPass()
    {
        _reservation?.Dispose();
        (_reservation, _bytesNeededForNextPass, HasReadLargeBatch) = (null, HasReadLargeBatch ? _bytesNeededForNextPass : 0, false);
    }

    private void SetReservation(MemoryReservation reservation)
    {
        _reservation = reservation;
        // etcd's Go client would end its watches after ResourceExhausted, and resumes them after Unavailable.
        reservation.BeginWaitingForClient(context.ResolveHttpContext().ResetAsUnavailable);
    }
}

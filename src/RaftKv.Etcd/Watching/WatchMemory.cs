using System.Diagnostics.CodeAnalysis;
using Grpc.Core;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Memory;
using RaftKv.Watch;

namespace RaftKv.Etcd.Watching;

/// <summary>
/// The memory for what one stream of watches sends in a turn. Large changes for which there is none go back to the store, and are read again once
/// there is.
/// </summary>
internal sealed class WatchMemory(ResponseMemory memory, ServerCallContext context)
{
    private Reservation? _held;
    private long _wanted;

    /// <summary>The size of a batch: many streams are to have room for one.</summary>
    public int BatchBytes => (int)Math.Clamp(memory.Pool.BytesMax / 256, 32 * 1024, 1024 * 1024);

    /// <summary>Whether the turn has large changes, after which it ends.</summary>
    public bool IsFull { get; private set; }

    /// <summary>Begins a turn; waits for as long as it takes if the last one lacked room.</summary>
    public async ValueTask BeginAsync(CancellationToken cancellationToken)
    {
        if (_wanted > 0)
            Hold(await memory.Pool.ReserveAsync(_wanted, TimeSpan.MaxValue, cancellationToken).ConfigureAwait(false));
    }

    /// <summary>Reads what there is for one of the watches, if there is room for it.</summary>
    public bool TryRead(WatchSet watches, [NotNullWhen(true)] out WatchNews? news)
    {
        news = null;
        if (IsFull || !watches.TryRead(out WatchNews? read))
            return false;
        if (read.Batch is { } batch && ResponseMemory.Bytes(batch) is > CallMemory.SmallBytes and long bytes)
        {
            IsFull = true;
            long cost = ResponseMemory.Cost(context, bytes);
            if (_held is null && memory.Pool.TryReserve(cost) is { } free)
                Hold(free);
            _wanted = _held?.Bytes >= cost ? 0 : Math.Max(_wanted, cost);
            if (_wanted > 0)
            {
                watches.PutBack(read);
                return false;
            }
        }
        news = read;
        return true;
    }

    /// <summary>Ends the turn.</summary>
    public void End()
    {
        _held?.Dispose();
        (_held, _wanted, IsFull) = (null, IsFull ? _wanted : 0, false);
    }

    private void Hold(Reservation held)
    {
        _held = held;
        held.AwaitClient(context.Http().Abort);
    }
}

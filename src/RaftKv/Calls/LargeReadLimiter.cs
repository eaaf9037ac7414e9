using RaftKv.Node;
using RaftKv.Storage;

namespace RaftKv.Calls;

/// <summary>Lets only a few reads build a large result at a time. The others wait in order, without a thread or a snapshot.</summary>
/// <remarks>
/// A result's size is unknown in advance. So any read takes a slot if one is free. Otherwise it runs with a limit on its result, and waits only if it
/// exceeds that limit.
/// </remarks>
internal sealed class LargeReadLimiter(IRaftNode node)
{
    private const long SmallResultBytesMax = 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly Queue<TaskCompletionSource> _waiters = new();
    private int _freeSlots = Math.Clamp(Environment.ProcessorCount, 2, 4);

    /// <summary>Runs a read. Call it on a thread that may block.</summary>
    /// <param name="request">The argument of <paramref name="tryRead"/>.</param>
    /// <param name="tryRead">Reads a new snapshot. Returns null if the result would exceed the given size.</param>
    /// <param name="bytesMax">The caller's own limit on the result.</param>
    /// <param name="cancellationToken">Cancels the wait for a slot.</param>
    public ValueTask<T?> RunAsync<TRequest, T>(TRequest request, Func<TRequest, long, T?> tryRead, long bytesMax, CancellationToken cancellationToken)
        where T : class
    {
        if (bytesMax <= SmallResultBytesMax)
            return new(tryRead(request, bytesMax));
        if (TryTakeSlot(waiter: null))
            return new(ReadAndFreeSlot(request, tryRead, bytesMax));
        return tryRead(request, SmallResultBytesMax) is { } result ? new(result) : WaitAndReadAsync(request, tryRead, bytesMax, cancellationToken);
    }

    private async ValueTask<T?> WaitAndReadAsync<TRequest, T>(
        TRequest request, Func<TRequest, long, T?> tryRead, long bytesMax, CancellationToken cancellationToken)
        where T : class
    {
        TaskCompletionSource waiter = new();
        if (!TryTakeSlot(waiter))
        {
            using (cancellationToken.UnsafeRegister(static (state, token) => ((TaskCompletionSource)state!).TrySetCanceled(token), waiter))
                await waiter.Task.InPlace();
        }
        return ReadAndFreeSlot(request, tryRead, bytesMax);
    }

    private T? ReadAndFreeSlot<TRequest, T>(TRequest request, Func<TRequest, long, T?> tryRead, long bytesMax)
        where T : class
    {
        try
        {
            return tryRead(request, bytesMax);
        }
        finally
        {
            FreeSlot();
        }
    }

    // If no slot is free, the waiter is queued for one.
    private bool TryTakeSlot(TaskCompletionSource? waiter)
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (_freeSlots > 0)
            {
                _freeSlots--;
                return true;
            }
            if (waiter is not null)
                _waiters.Enqueue(waiter);
            return false;
        }
    }

    private void FreeSlot()
    {
        TaskCompletionSource? waiter;
        using (Uninterruptible.Enter(_lock))
        {
            if (!_waiters.TryDequeue(out waiter))
                _freeSlots++;
        }
        if (waiter is not null)
            PassSlotTo(waiter);
    }

    // The next read is a job of its own, so that the finished one returns its result first. A canceled waiter passes the slot on.
    private void PassSlotTo(TaskCompletionSource waiter) => node.ContinueRead(() =>
    {
        if (!waiter.TrySetResult())
            FreeSlot();
    });
}

using RaftKv.Node.Threads;

namespace RaftKv.Client.Calls;

/// <summary>
/// An asynchronous lock that is granted in the order of the requests. <see cref="SemaphoreSlim"/> would resume waiters on the thread pool, whatever
/// the scheduler is.
/// </summary>
internal sealed class AsyncMutex(Scheduler scheduler)
{
    // Completes when every earlier caller has released the lock or stopped waiting.
    private Task _last = Task.CompletedTask;

    /// <summary>Waits for the lock. Dispose of the result to release it.</summary>
    public async Task<IDisposable> AcquireAsync(CancellationToken cancellationToken)
    {
        Ticket ticket = new(scheduler);
        Task earlier = Interlocked.Exchange(ref _last, ticket.Task);
        try
        {
            await earlier.WaitAsync(cancellationToken).ConfigureAwait(false);
            return ticket;
        }
        catch (OperationCanceledException)
        {
            _ = ReleaseAfterAsync(earlier, ticket);
            throw;
        }
    }

    private static async Task ReleaseAfterAsync(Task earlier, Ticket ticket)
    {
        await earlier.ConfigureAwait(false);
        ticket.Dispose();
    }

    private sealed class Ticket(Scheduler scheduler) : TaskCompletionSource, IDisposable
    {
        public void Dispose() => scheduler.Post(() => TrySetResult());
    }
}

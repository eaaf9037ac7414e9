using RaftKv.Node.Threads;
using RaftKv.Storage;

namespace RaftKv.Calls;

/// <summary>Limits the writes that check a closed gate at once, because each check has requests and timers of its own. Thread-safe.</summary>
internal sealed class GateCheckLimiter(Scheduler scheduler)
{
    private const int ChecksMax = 1024;

    private readonly Lock _lock = new();
    private readonly LinkedList<TaskCompletionSource> _waiters = new();
    private int _runningCount;

    /// <summary>Requests a permit. The caller disposes of it, whether or not it was granted.</summary>
    public Permit Request()
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (_runningCount == ChecksMax)
                return new Permit(this, _waiters.AddLast(new TaskCompletionSource()));
            _runningCount++;
            return new Permit(this, waiter: null);
        }
    }

    private void Release(LinkedListNode<TaskCompletionSource>? waiter)
    {
        LinkedListNode<TaskCompletionSource>? next;
        using (Uninterruptible.Enter(_lock))
        {
            if (waiter is { List: not null })
            {
                _waiters.Remove(waiter);
                return;
            }
            if ((next = _waiters.First) is null)
            {
                _runningCount--;
                return;
            }
            _waiters.RemoveFirst();
        }
        // A job of its own, because the checks of an open gate end at once, and would otherwise nest.
        scheduler.RunApplicationCode(ApplicationCodeKind.Admission, () =>
        {
            using (scheduler.MarkAsLibraryThread())
                next.Value.SetResult();
        });
    }

    internal readonly struct Permit(GateCheckLimiter limiter, LinkedListNode<TaskCompletionSource>? waiter) : IDisposable
    {
        public Task Granted => waiter?.Value.Task ?? Task.CompletedTask;

        public void Dispose() => limiter.Release(waiter);
    }
}

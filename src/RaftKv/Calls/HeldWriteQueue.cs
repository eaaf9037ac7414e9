using RaftKv.Commands;
using RaftKv.Node.Limits;
using RaftKv.Node.Threads;
using RaftKv.Storage;

namespace RaftKv.Calls;

/// <summary>Orders the writes at a gate. Each has its turn when all earlier writes with overlapping keys have left. Thread-safe.</summary>
internal sealed class HeldWriteQueue(Scheduler scheduler)
{
    private readonly Lock _lock = new();
    private readonly WriteConflictGraph _conflicts = new();
    private readonly Queue<TaskCompletionSource> _dueTurns = new();
    private long _latestStartedAt = long.MinValue;
    private volatile int _count;
    private bool _isGivingTurns;

    public bool Overlaps(StoreCommand command)
    {
        if (_count == 0)
            return false;
        WriteKeys keys = CommandKeyLister.Of(command);
        using (Uninterruptible.Enter(_lock))
            return _conflicts.Overlaps(keys);
    }

    /// <summary>Adds a write after all others.</summary>
    /// <param name="keys">The write's keys.</param>
    /// <param name="startedAt">The timestamp at which its call began.</param>
    public Entry Add(WriteKeys keys, long startedAt)
    {
        TaskCompletionSource turn = new();
        WriteConflictGraph.Write write = new() { OnUnblocked = () => _dueTurns.Enqueue(turn) };
        using (Uninterruptible.Enter(_lock))
        {
            _count++;
            _conflicts.Add(write, keys);
            _latestStartedAt = Math.Max(_latestStartedAt, startedAt);
            return new Entry(this, write, write.IsBlocked ? turn.Task : Task.CompletedTask, hasLastDeadline: startedAt == _latestStartedAt);
        }
    }

    private void Remove(WriteConflictGraph.Write write)
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (write.IsRemoved)
                return;
            _conflicts.Remove(write);
            _count--;
            if (_isGivingTurns || _dueTurns.Count == 0)
                return;
            _isGivingTurns = true;
        }
        scheduler.RunApplicationCode(ApplicationCodeKind.Admission, GiveTurns);
    }

    // A job of its own, because one write can unblock thousands, and it may end on a timer's thread.
    private void GiveTurns()
    {
        using DedicatedThreadContext.SynchronizationContextScope scope = scheduler.MarkAsLibraryThread();
        while (TakeDueTurn() is { } turn)
            turn.SetResult();
    }

    private TaskCompletionSource? TakeDueTurn()
    {
        using (Uninterruptible.Enter(_lock))
        {
            _isGivingTurns = _dueTurns.TryDequeue(out TaskCompletionSource? turn);
            return turn;
        }
    }

    /// <summary>A write's place in the queue. Disposing of it lets the later writes continue.</summary>
    internal sealed class Entry(HeldWriteQueue queue, WriteConflictGraph.Write write, Task turn, bool hasLastDeadline) : IDisposable
    {
        public bool HasTurn => turn.IsCompleted;

        /// <summary>Waits at most until the deadline. That needs no timer if the deadlines of all earlier writes come first.</summary>
        /// <param name="deadline">The write's deadline.</param>
        /// <param name="cancellationToken">Fails the wait.</param>
        /// <param name="interruption">Ends the wait without a failure, and without the turn.</param>
        public ValueTask WaitForTurnAsync(StoreCallDeadline deadline, CancellationToken cancellationToken, CancellationToken interruption = default)
        {
            if (HasTurn)
                return default;
            ValueTask wait = new(turn.OrCanceled(interruption).WhenEnded().OrCanceled(cancellationToken));
            return hasLastDeadline ? wait : deadline.WithDeadline(wait);
        }

        public void Dispose() => queue.Remove(write);
    }
}

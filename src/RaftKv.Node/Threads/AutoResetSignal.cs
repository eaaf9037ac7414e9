using RaftKv.Storage;

namespace RaftKv.Node.Threads;

/// <summary>An auto-reset event for one waiting thread. A signal before the wait is not lost, and several signals count as one.</summary>
/// <remarks>
/// The runtime's events and monitors wake a thread while holding a mutex that it needs next. If the woken thread preempts the waker, it sleeps again
/// immediately and must be woken twice. On Linux this class therefore uses a futex directly.
/// </remarks>
internal sealed class AutoResetSignal
{
    private const int UnsignaledState = 0;
    private const int SignaledState = 1;
    private const int WaitingState = 2;

    private readonly int[] _state = GC.AllocateArray<int>(1, pinned: Futex.IsSupported);

    public void Set()
    {
        if (Interlocked.Exchange(ref _state[0], SignaledState) != WaitingState)
            return;
        if (Futex.IsSupported)
        {
            Futex.Wake(ref _state[0]);
            return;
        }
        using (Uninterruptible.Enter(_state))
            Monitor.Pulse(_state);
    }

    /// <summary>Waits until the signal is set, and resets it.</summary>
    public void Wait()
    {
        while (Interlocked.CompareExchange(ref _state[0], WaitingState, UnsignaledState) != SignaledState)
            BlockUntilSignaled();
        Interlocked.Exchange(ref _state[0], UnsignaledState);
    }

    private void BlockUntilSignaled()
    {
        if (Futex.IsSupported)
        {
            Futex.Wait(ref _state[0], WaitingState);
            return;
        }
        using (Uninterruptible.Enter(_state))
            Uninterruptible.WaitWhile(_state, _state, static state => Volatile.Read(ref state[0]) == WaitingState);
    }
}

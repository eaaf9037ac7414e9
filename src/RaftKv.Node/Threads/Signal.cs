namespace RaftKv.Node.Threads;

/// <summary>Wakes the one thread that waits. Setting it before the wait begins is not lost; setting it many times is the same as once.</summary>
/// <remarks>
/// The runtime's events and monitors wake a thread while they hold a mutex that it needs next. Where it gets the waker's processor, it sleeps
/// again at once and is woken a second time. So on Linux the kernel is asked directly.
/// </remarks>
internal sealed class Signal
{
    private const int Unset = 0;
    private const int IsSet = 1;
    private const int Awaited = 2;

    private readonly int[] _state = GC.AllocateArray<int>(1, pinned: Futex.IsSupported);

    public void Set()
    {
        if (Interlocked.Exchange(ref _state[0], IsSet) != Awaited)
            return;
        if (Futex.IsSupported)
        {
            Futex.Wake(ref _state[0]);
            return;
        }
        lock (_state)
            Monitor.Pulse(_state);
    }

    /// <summary>Returns once the signal is set, and takes it back.</summary>
    public void Wait()
    {
        while (Interlocked.CompareExchange(ref _state[0], Awaited, Unset) != IsSet)
            SleepWhileAwaited();
        Interlocked.Exchange(ref _state[0], Unset);
    }

    private void SleepWhileAwaited()
    {
        if (Futex.IsSupported)
        {
            Futex.Wait(ref _state[0], Awaited);
            return;
        }
        lock (_state)
        {
            if (Volatile.Read(ref _state[0]) == Awaited)
                Monitor.Wait(_state);
        }
    }
}

namespace RaftKv.Storage;

/// <summary>Locks and waits that <see cref="Thread.Interrupt"/> does not end. The interrupt stays pending for the thread's next own wait.</summary>
/// <remarks>
/// Storage and the start of a member's requests run on the callers' threads, often on behalf of other callers. An interrupt is thrown from any wait,
/// even from a contended <c>lock</c> in a <c>finally</c> block, and would leave shared state half changed.
/// </remarks>
internal static class Uninterruptible
{
    public static Lock.Scope Enter(Lock gate)
    {
        for (bool wasInterrupted = false; ;)
        {
            try
            {
                Lock.Scope scope = gate.EnterScope();
                RestoreInterrupt(wasInterrupted);
                return scope;
            }
            catch (ThreadInterruptedException)
            {
                wasInterrupted = true;
            }
        }
    }

    public static MonitorScope Enter(object gate)
    {
        if (!Monitor.TryEnter(gate))
            Run(gate, Monitor.Enter);
        return new MonitorScope(gate);
    }

    /// <summary>Waits for pulses of a monitor that the caller holds, until a condition is false.</summary>
    public static void WaitWhile<T>(object gate, T state, Func<T, bool> condition) => Run((gate, state, condition), static wait =>
    {
        while (wait.condition(wait.state))
            WaitForPulseOrInterrupt(wait.gate);
    });

    /// <summary>Like <see cref="Monitor.Wait(object, int)"/>, but the caller holds the monitor again, even if an interrupt is thrown.</summary>
    /// <remarks>On .NET 11, an interrupt can also end the reacquisition. The abandoned wait may then absorb a pulse, so pulse all waiters.</remarks>
    public static void WaitForPulseOrInterrupt(object gate, int millisecondsMax = Timeout.Infinite)
    {
        try
        {
            Monitor.Wait(gate, millisecondsMax);
        }
        finally
        {
            if (!Monitor.IsEntered(gate))
                Run(gate, Monitor.Enter);
        }
    }

    public static void Join(Thread? thread) => Run(thread, static other => other?.Join());

    /// <summary>Runs a step again after each interrupt. The step must be safe to repeat.</summary>
    public static void Run<T>(T state, Action<T> step)
    {
        bool wasInterrupted = false;
        try
        {
            while (!TryRun(state, step))
                wasInterrupted = true;
        }
        finally
        {
            RestoreInterrupt(wasInterrupted);
        }
    }

    private static bool TryRun<T>(T state, Action<T> step)
    {
        try
        {
            step(state);
            return true;
        }
        catch (ThreadInterruptedException)
        {
            return false;
        }
    }

    private static void RestoreInterrupt(bool wasInterrupted)
    {
        if (wasInterrupted)
            Thread.CurrentThread.Interrupt();
    }

    internal readonly ref struct MonitorScope(object gate)
    {
        public void Dispose() => Monitor.Exit(gate);
    }
}

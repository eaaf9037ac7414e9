using System.Runtime.CompilerServices;

namespace RaftKv.Node.Threads;

/// <summary>Runs the continuations of <see cref="InPlaceAwait"/> on the completing thread, with a bounded depth of the stack.</summary>
/// <remarks>
/// A waiter that ends often releases the next one, so a long queue would overflow the stack. The frame at the limit therefore runs all deeper
/// continuations one after another. Frames further out cannot do that, because application code in between may block on one of those continuations.
/// The depth is counted, because probing the stack would give a simulation different schedules on different machines.
/// </remarks>
internal sealed class InlineContinuationContext : LibrarySynchronizationContext
{
    // More than any single call nests. A continuation that rethrows an exception can take 15 KB of the stack.
    private const int DepthMax = 24;

    private static readonly InlineContinuationContext Instance = new();

    [ThreadStatic]
    private static int _depth;

    [ThreadStatic]
    private static Queue<(SendOrPostCallback Continuation, object? State)>? _deferred;

    [ThreadStatic]
    private static SynchronizationContext? _replacedContext;

    /// <summary>Registers a continuation with an awaiter that captures the current context.</summary>
    public static void Register<TAwaiter>(in TAwaiter awaiter, Action continuation)
        where TAwaiter : struct, ICriticalNotifyCompletion
    {
        SynchronizationContext? previousContext = Current;
        if (previousContext != Instance)
            _replacedContext = previousContext;
        SetSynchronizationContext(Instance);
        try
        {
            awaiter.UnsafeOnCompleted(continuation);
        }
        finally
        {
            SetSynchronizationContext(previousContext);
        }
    }

    public override void Post(SendOrPostCallback d, object? state)
    {
        // The task has completed during the registration. Application code that captured this context would continue on the library's threads.
        if (Current == this)
            SetSynchronizationContext(_replacedContext);
        // Waiters release each other only on a marked thread, which runs no application code.
        if (_depth >= DepthMax && DedicatedThreadContext.Owner is not null)
        {
            RunWithoutNesting(d, state);
            return;
        }
        _depth++;
        try
        {
            d(state);
        }
        finally
        {
            _depth--;
        }
    }

    private static void RunWithoutNesting(SendOrPostCallback continuation, object? state)
    {
        bool isAlreadyRunning = _deferred is not null;
        _deferred ??= new();
        _deferred.Enqueue((continuation, state));
        if (isAlreadyRunning)
            return;
        try
        {
            while (_deferred.TryDequeue(out (SendOrPostCallback Continuation, object? State) next))
                next.Continuation(next.State);
        }
        finally
        {
            _deferred = null;
        }
    }
}

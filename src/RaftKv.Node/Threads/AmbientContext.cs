using RaftKv.Storage;

namespace RaftKv;

/// <summary>Keeps the execution context of one caller, with its user, culture and trace, away from the work for other callers.</summary>
internal static class AmbientContext
{
    /// <summary>The context in which no <see cref="AsyncLocal{T}"/> has a value.</summary>
    public static ExecutionContext Empty { get; } = CaptureOnNewThread();

    /// <summary>Continues without the caller's context, so that shared work neither sees that context nor keeps it alive.</summary>
    /// <remarks>Call it only from an <c>async</c> method, or on a thread of the library. Otherwise it also affects that method's caller.</remarks>
    public static void Clear() => ExecutionContext.Restore(Empty);

    /// <summary>Lets the context reach the later steps of the calling <c>async</c> method, even if its caller has suppressed the flow.</summary>
    /// <remarks>The flow stays suppressed for that caller, because an <c>async</c> method restores its caller's context.</remarks>
    public static void ResumeFlow()
    {
        if (ExecutionContext.IsFlowSuppressed())
            ExecutionContext.RestoreFlow();
    }

    /// <summary>Switches to the empty context until the result is disposed of.</summary>
    public static Scope EnterEmpty() => new(Empty);

    /// <summary>Switches to a captured context until the result is disposed of. Null keeps the current context.</summary>
    public static Scope Enter(ExecutionContext? context) => new(context);

    /// <summary>Keeps the current context, and undoes a callback's changes to it when the result is disposed of.</summary>
    public static Scope Preserve() => new(null);

    // The runtime does not expose its empty context.
    private static ExecutionContext CaptureOnNewThread()
    {
        ExecutionContext? context = null;
#pragma warning disable RS0030 // This thread completes no task.
        Thread thread = new(() => context = ExecutionContext.Capture()) { IsBackground = true };
#pragma warning restore RS0030
        thread.UnsafeStart();
        Uninterruptible.Join(thread);
        return context!;
    }

    /// <summary>Restores the previous context when disposed of.</summary>
    internal readonly ref struct Scope
    {
        private readonly ExecutionContext _previous;
        private readonly bool _wasFlowSuppressed;

        public Scope(ExecutionContext? context)
        {
            // A context cannot be captured while its flow is suppressed.
            _wasFlowSuppressed = ExecutionContext.IsFlowSuppressed();
            if (_wasFlowSuppressed)
                ExecutionContext.RestoreFlow();
            _previous = ExecutionContext.Capture()!;
            ExecutionContext.Restore(context ?? _previous);
        }

        public void Dispose()
        {
            ExecutionContext.Restore(_previous);
            if (_wasFlowSuppressed)
                _ = ExecutionContext.SuppressFlow();
        }
    }
}

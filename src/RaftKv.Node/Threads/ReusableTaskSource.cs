using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using System.Threading.Tasks.Sources;
using RaftKv.Node.Threads;

namespace RaftKv;

/// <summary>A reusable source for a <see cref="ValueTask{TResult}"/> that one caller awaits once.</summary>
/// <remarks>
/// An <c>await</c> continues where it would after a task, and no continuation of the application runs on a thread that the library needs.
/// Each use has its own token, and tokens never repeat (<see cref="IsVersionExhausted"/>). Awaiting again
/// after the result was taken therefore throws <see cref="InvalidOperationException"/>, and never returns another caller's result. Requesting the
/// result early blocks, as with a task.
/// </remarks>
internal abstract class ReusableTaskSource<T> : IValueTaskSource<T>, IValueTaskSource
{
    private const int PendingPhase = 0;
    private const int AwaitedPhase = 1;
    private const int CompletedPhase = 2;

    private static readonly Action<object?> _wakeWaiterCallback = static waiter => ((ManualResetEventSlim)waiter!).Set();
    private static readonly SendOrPostCallback _continueCallback = static source => ((ReusableTaskSource<T>)source!).InvokeContinuation();

    private int _completionPhase;
    private int _isCompletionReserved;
    private T? _result;
    private ExceptionDispatchInfo? _failure;

    // The caller's continuation and its contexts. Written before the phase becomes Awaited.
    private Action<object?>? _continuation;
    private object? _continuationState;
    private object? _continuationScheduler;
    private ExecutionContext? _executionContext;

    /// <summary>The token of the current use.</summary>
    public short Version { get; private set; }

    /// <summary>Whether the tokens are exhausted, so that the object must not be reused.</summary>
    protected bool IsVersionExhausted => Version == short.MaxValue;

    /// <summary>Completes with a result, unless already completed. The object may already be reused when this returns.</summary>
    protected bool TrySucceed(T result)
    {
        if (!TryReserveCompletion())
            return false;
        _result = result;
        SignalCompletion();
        return true;
    }

    /// <summary>Completes with an exception, unless already completed. The object may already be reused when this returns.</summary>
    protected bool TryFail(Exception reason)
    {
        if (!TryReserveCompletion())
            return false;
        _failure = ExceptionDispatchInfo.Capture(reason);
        SignalCompletion();
        return true;
    }

    /// <summary>Called when the caller has taken the result. A subclass returns the object to its pool here, if nothing else refers to it.</summary>
    protected abstract void OnResultConsumed();

    public ValueTaskSourceStatus GetStatus(short token)
    {
        ValidateToken(token);
        if (Volatile.Read(ref _completionPhase) != CompletedPhase)
            return ValueTaskSourceStatus.Pending;
        return _failure?.SourceException switch
        {
            null => ValueTaskSourceStatus.Succeeded,
            OperationCanceledException => ValueTaskSourceStatus.Canceled,
            _ => ValueTaskSourceStatus.Faulted,
        };
    }

    public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags)
    {
        ValidateToken(token);
        if ((flags & ValueTaskSourceOnCompletedFlags.UseSchedulingContext) != 0)
            _continuationScheduler = CurrentScheduler();
        if ((flags & ValueTaskSourceOnCompletedFlags.FlowExecutionContext) != 0)
            _executionContext = ExecutionContext.Capture();
        (_continuation, _continuationState) = (continuation, state);
        int previousPhase = Interlocked.CompareExchange(ref _completionPhase, AwaitedPhase, PendingPhase);
        if (previousPhase == AwaitedPhase)
            throw new InvalidOperationException("A ValueTask was awaited twice concurrently. Await it once, or call AsTask.");
        if (previousPhase == CompletedPhase)
            ScheduleContinuation(canRunInline: false);
    }

    public T GetResult(short token)
    {
        ValidateToken(token);
        if (Volatile.Read(ref _completionPhase) != CompletedPhase)
            Wait(token);
        (T? result, ExceptionDispatchInfo? failure) = (_result, _failure);
        (_result, _failure, _continuation, _continuationState, _continuationScheduler, _executionContext) = (default, null, null, null, null, null);
        (_completionPhase, _isCompletionReserved) = (PendingPhase, 0);
        Version++;
        OnResultConsumed();
        failure?.Throw();
        return result!;
    }

    void IValueTaskSource.GetResult(short token) => GetResult(token);

    private static object? CurrentScheduler()
    {
        if (SynchronizationContext.Current is { } context && context.GetType() != typeof(SynchronizationContext))
            return context;
        return TaskScheduler.Current == TaskScheduler.Default ? null : TaskScheduler.Current;
    }

    // Application continuations must not run on a marked thread; see InPlaceAwait.
    private static bool CanRunInline() => CurrentScheduler() is null && RuntimeHelpers.TryEnsureSufficientExecutionStack();

    private bool TryReserveCompletion() => Interlocked.Exchange(ref _isCompletionReserved, 1) == 0;

    // After the exchange, the caller may take the result and reuse the object, so touch it only if a continuation was registered.
    private void SignalCompletion()
    {
        if (Interlocked.Exchange(ref _completionPhase, CompletedPhase) == AwaitedPhase)
            ScheduleContinuation(CanRunInline());
    }

    private void ScheduleContinuation(bool canRunInline)
    {
        if (_continuationScheduler is LibrarySynchronizationContext context)
            context.Post(_continueCallback, this);
        else if (_continuation == _wakeWaiterCallback)
            InvokeContinuation();
        else if (_continuationScheduler is not null)
            Scheduler.RunOffLibraryThread(ApplicationCodeKind.Continuation, PostToApplicationScheduler);
        // This completes a task. A caller may be blocked on it, so it cannot wait for the thread pool.
        else if (_continuation == AsTaskContinuationDetector.CapturingResultTaskSource<T>.AsTaskContinuation
            || _continuation == AsTaskContinuationDetector.AsTaskContinuation)
            Scheduler.RunOffLibraryThread(ApplicationCodeKind.Continuation, InvokeContinuation);
        else if (canRunInline)
            InvokeContinuation();
        else if (_executionContext is null)
            ThreadPool.UnsafeQueueUserWorkItem(_continuation!, _continuationState, preferLocal: true);
        else
            ThreadPool.UnsafeQueueUserWorkItem(static source => source.InvokeContinuation(), this, preferLocal: true);
    }

    private void PostToApplicationScheduler()
    {
        try
        {
            if (_continuationScheduler is TaskScheduler scheduler)
                Task.Factory.StartNew(InvokeContinuation, default, TaskCreationOptions.DenyChildAttach, scheduler);
            else
                ((SynchronizationContext)_continuationScheduler!).Post(_continueCallback, this);
        }
        catch (Exception refusal)
        {
            // As with a task, the continuation never runs. It may rely on its scheduler's thread or exclusivity.
            UnhandledErrorReporter.Report(refusal, handler: null);
        }
    }

    private void InvokeContinuation()
    {
        (Action<object?> continuation, object? state) = (_continuation!, _continuationState);
        if (_executionContext is { } context)
            ExecutionContext.Run(context, new ContextCallback(continuation), state);
        else
            continuation(state);
    }

    private void Wait(short token)
    {
        ManualResetEventSlim completedEvent = new();
        OnCompleted(_wakeWaiterCallback, completedEvent, token, ValueTaskSourceOnCompletedFlags.None);
        completedEvent.Wait();
    }

    private void ValidateToken(short token)
    {
        if (token != Version)
            throw new InvalidOperationException("A value task was used again after its result was taken; await it once, or call AsTask.");
    }
}

using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using System.Threading.Tasks.Sources;

namespace RaftKv;

/// <summary>A reusable source for a <see cref="ValueTask{TResult}"/> that one caller awaits once.</summary>
/// <remarks>
/// Continuations run where a task's would. Each use has its own token, and tokens never repeat (<see cref="IsWornOut"/>). Awaiting again after the
/// result was taken therefore throws <see cref="InvalidOperationException"/>, and never returns another caller's result. Requesting the result early
/// blocks, as with a task.
/// </remarks>
internal abstract class Reply<T> : IValueTaskSource<T>, IValueTaskSource
{
    private const int Open = 0;
    private const int Awaited = 1;
    private const int Over = 2;

    private static readonly Action<object?> _wake = static waiter => ((ManualResetEventSlim)waiter!).Set();
    private static readonly SendOrPostCallback _continue = static reply => ((Reply<T>)reply!).Continue();

    private int _phase;
    private int _isDecided;
    private T? _result;
    private ExceptionDispatchInfo? _failure;

    // The caller's continuation and its contexts. Written before the phase becomes Awaited.
    private Action<object?>? _next;
    private object? _state;
    private object? _home;
    private ExecutionContext? _flow;

    /// <summary>The token of the current use.</summary>
    public short Use { get; private set; }

    /// <summary>Whether the tokens are exhausted, so that the object must not be reused.</summary>
    protected bool IsWornOut => Use == short.MaxValue;

    /// <summary>Completes with a result, unless already completed. The object may already be reused when this returns.</summary>
    protected bool TrySucceed(T result)
    {
        if (!Decide())
            return false;
        _result = result;
        End();
        return true;
    }

    /// <summary>Completes with an exception, unless already completed. The object may already be reused when this returns.</summary>
    protected bool TryFail(Exception reason)
    {
        if (!Decide())
            return false;
        _failure = ExceptionDispatchInfo.Capture(reason);
        End();
        return true;
    }

    /// <summary>Called when the caller has taken the result. A subclass returns the object to its pool here, if nothing else refers to it.</summary>
    protected abstract void Taken();

    public ValueTaskSourceStatus GetStatus(short token)
    {
        Require(token);
        if (Volatile.Read(ref _phase) != Over)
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
        Require(token);
        if ((flags & ValueTaskSourceOnCompletedFlags.UseSchedulingContext) != 0)
            _home = Home();
        if ((flags & ValueTaskSourceOnCompletedFlags.FlowExecutionContext) != 0)
            _flow = ExecutionContext.Capture();
        (_next, _state) = (continuation, state);
        int before = Interlocked.CompareExchange(ref _phase, Awaited, Open);
        if (before == Awaited)
            throw new InvalidOperationException("A ValueTask was awaited twice concurrently. Await it once, or call AsTask.");
        if (before == Over)
            Schedule(canRunInline: false);
    }

    public T GetResult(short token)
    {
        Require(token);
        if (Volatile.Read(ref _phase) != Over)
            Wait(token);
        (T? result, ExceptionDispatchInfo? failure) = (_result, _failure);
        (_result, _failure, _next, _state, _home, _flow) = (default, null, null, null, null, null);
        (_phase, _isDecided) = (Open, 0);
        Use++;
        Taken();
        failure?.Throw();
        return result!;
    }

    void IValueTaskSource.GetResult(short token) => GetResult(token);

    private static object? Home()
    {
        if (SynchronizationContext.Current is { } context && context.GetType() != typeof(SynchronizationContext))
            return context;
        return TaskScheduler.Current == TaskScheduler.Default ? null : TaskScheduler.Current;
    }

    // Application continuations must not run on a marked thread; see InPlaceAwait.
    private static bool CanRunInline() => Home() is null && RuntimeHelpers.TryEnsureSufficientExecutionStack();

    private bool Decide() => Interlocked.Exchange(ref _isDecided, 1) == 0;

    // After the exchange, the caller may take the result and reuse the object, so touch it only if a continuation was registered.
    private void End()
    {
        if (Interlocked.Exchange(ref _phase, Over) == Awaited)
            Schedule(CanRunInline());
    }

    private void Schedule(bool canRunInline)
    {
        // Run these inline, because they are not application code: one wakes a blocked thread, and the others complete a task that schedules its own.
        if (_next == _wake || _next == AsTaskContinuation.OfValue<T>.Action || _next == AsTaskContinuation.Action)
            Continue();
        else if (_home is SynchronizationContext context)
            context.Post(_continue, this);
        else if (_home is TaskScheduler scheduler)
            Task.Factory.StartNew(static reply => ((Reply<T>)reply!).Continue(), this, default, TaskCreationOptions.DenyChildAttach, scheduler);
        else if (canRunInline)
            Continue();
        else if (_flow is null)
            ThreadPool.UnsafeQueueUserWorkItem(_next!, _state, preferLocal: true);
        else
            ThreadPool.UnsafeQueueUserWorkItem(static reply => reply.Continue(), this, preferLocal: true);
    }

    private void Continue()
    {
        (Action<object?> next, object? state) = (_next!, _state);
        if (_flow is { } flow)
            ExecutionContext.Run(flow, new ContextCallback(next), state);
        else
            next(state);
    }

    private void Wait(short token)
    {
        ManualResetEventSlim over = new();
        OnCompleted(_wake, over, token, ValueTaskSourceOnCompletedFlags.None);
        over.Wait();
    }

    private void Require(short token)
    {
        if (token != Use)
            throw new InvalidOperationException("A value task was used again after its result was taken; await it once, or call AsTask.");
    }
}

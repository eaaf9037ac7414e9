using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>
/// Makes the value task of an <c>async</c> method that awaits, and keeps the method's state in an object that is used again
/// (<see cref="Reply{T}"/>). For methods that are called for every request.
/// </summary>
internal struct ReplyBuilder<T>
{
    private MethodReply<T>? _reply;
    private T? _result;

    public static ReplyBuilder<T> Create() => default;

    /// <summary>What the method's caller awaits.</summary>
    public readonly ValueTask<T> Task => _reply is null ? new ValueTask<T>(_result!) : new ValueTask<T>(_reply, _reply.Use);

#pragma warning disable CA1822 // The compiler calls them on the builder.
    public readonly void Start<TMethod>(ref TMethod method)
        where TMethod : IAsyncStateMachine => default(AsyncValueTaskMethodBuilder).Start(ref method);

    public readonly void SetStateMachine(IAsyncStateMachine method)
    {
        // Only of use where the state lies in an object from the start.
    }
#pragma warning restore CA1822

    public void SetResult(T result)
    {
        if (_reply is null)
            _result = result;
        else
            _reply.Succeed(result);
    }

    public void SetException(Exception reason)
    {
        _reply ??= new FailedReply();
        _reply.Fail(reason);
    }

    public void AwaitOnCompleted<TAwaiter, TMethod>(ref TAwaiter awaiter, ref TMethod method)
        where TAwaiter : INotifyCompletion
        where TMethod : IAsyncStateMachine => awaiter.OnCompleted(Keep(ref method));

    public void AwaitUnsafeOnCompleted<TAwaiter, TMethod>(ref TAwaiter awaiter, ref TMethod method)
        where TAwaiter : ICriticalNotifyCompletion
        where TMethod : IAsyncStateMachine => awaiter.UnsafeOnCompleted(Keep(ref method));

    // With the first wait the method moves from the stack into the object. This builder, which is a part of it, has to name the object before.
    private Action Keep<TMethod>(ref TMethod method)
        where TMethod : IAsyncStateMachine
    {
        if (_reply is not RunningMethod<TMethod> running)
        {
            _reply = running = Spares<RunningMethod<TMethod>>.Take();
            running.Method = method;
        }
        running.Context = ExecutionContext.Capture();
        return running.GoOn;
    }

    private sealed class FailedReply : MethodReply<T>
    {
        protected override void Taken()
        {
            // An exception costs more than the object.
        }
    }

    private sealed class RunningMethod<TMethod> : MethodReply<T>
        where TMethod : IAsyncStateMachine
    {
        private static readonly ContextCallback _run = static running => ((RunningMethod<TMethod>)running!).Method!.MoveNext();

        public TMethod? Method;

        public RunningMethod() => GoOn = Run;

        public Action GoOn { get; }

        public ExecutionContext? Context { get; set; }

        protected override void Taken()
        {
            (Method, Context) = (default, null);
            if (!IsWornOut)
                Spares<RunningMethod<TMethod>>.GiveBack(this);
        }

        private void Run()
        {
            if (Context is { } context)
                ExecutionContext.Run(context, _run, this);
            else
                Method!.MoveNext();
        }
    }
}

/// <summary>The reply of a method.</summary>
internal abstract class MethodReply<T> : Reply<T>
{
    public void Succeed(T result) => TrySucceed(result);

    public void Fail(Exception reason) => TryFail(reason);
}

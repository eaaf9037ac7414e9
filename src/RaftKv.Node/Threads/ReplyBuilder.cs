using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>
/// An <c>async</c> method builder that keeps the state machine in a pooled object (<see cref="Reply{T}"/>). For methods that are called for every
/// request.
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
        // Needed only by builders that box the state machine up front.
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

    // The first await copies the state machine from the stack into the object. This builder is part of that copy, so _reply must be set before the
    // copy is made.
    private Action Keep<TMethod>(ref TMethod method)
        where TMethod : IAsyncStateMachine
    {
        if (_reply is not RunningMethod<TMethod> running)
        {
            _reply = running = SharedPool<RunningMethod<TMethod>>.Take();
            running.Method = method;
        }
        running.Context = ExecutionContext.Capture();
        return running.GoOn;
    }

    private sealed class FailedReply : MethodReply<T>
    {
        protected override void Taken()
        {
            // Not pooled, because an exception costs more than this object.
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
                SharedPool<RunningMethod<TMethod>>.GiveBack(this);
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

/// <summary>The completion source of an async method.</summary>
internal abstract class MethodReply<T> : Reply<T>
{
    public void Succeed(T result) => TrySucceed(result);

    public void Fail(Exception reason) => TryFail(reason);
}

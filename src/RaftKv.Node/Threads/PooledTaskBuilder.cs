using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>
/// An <c>async</c> method builder that keeps the state machine in a pooled object (<see cref="ReusableTaskSource{T}"/>). For methods that are called
/// for every request.
/// </summary>
internal struct PooledTaskBuilder<T>
{
    private MethodTaskSource<T>? _source;
    private T? _result;

    public static PooledTaskBuilder<T> Create() => default;

    /// <summary>What the method's caller awaits.</summary>
    public readonly ValueTask<T> Task => _source is null ? new ValueTask<T>(_result!) : new ValueTask<T>(_source, _source.Version);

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
        if (_source is null)
            _result = result;
        else
            _source.Succeed(result);
    }

    public void SetException(Exception reason)
    {
        _source ??= new FailedTaskSource();
        _source.Fail(reason);
    }

    public void AwaitOnCompleted<TAwaiter, TMethod>(ref TAwaiter awaiter, ref TMethod method)
        where TAwaiter : INotifyCompletion
        where TMethod : IAsyncStateMachine => awaiter.OnCompleted(GetContinuation(ref method));

    public void AwaitUnsafeOnCompleted<TAwaiter, TMethod>(ref TAwaiter awaiter, ref TMethod method)
        where TAwaiter : ICriticalNotifyCompletion
        where TMethod : IAsyncStateMachine => awaiter.UnsafeOnCompleted(GetContinuation(ref method));

    // The first await copies the state machine from the stack into the object. This builder is part of that copy, so _reply must be set before the
    // copy is made.
    private Action GetContinuation<TMethod>(ref TMethod method)
        where TMethod : IAsyncStateMachine
    {
        if (_source is not RunningMethod<TMethod> running)
        {
            _source = running = SharedPool<RunningMethod<TMethod>>.Rent();
            running.Method = method;
        }
        running.Context = ExecutionContext.Capture();
        return running.Resume;
    }

    private sealed class FailedTaskSource : MethodTaskSource<T>
    {
        protected override void OnResultConsumed()
        {
            // Not pooled, because an exception costs more than this object.
        }
    }

    private sealed class RunningMethod<TMethod> : MethodTaskSource<T>
        where TMethod : IAsyncStateMachine
    {
        private static readonly ContextCallback _run = static running => ((RunningMethod<TMethod>)running!).Method!.MoveNext();

        public TMethod? Method;

        public RunningMethod() => Resume = Run;

        public Action Resume { get; }

        public ExecutionContext? Context { get; set; }

        protected override void OnResultConsumed()
        {
            (Method, Context) = (default, null);
            if (!IsVersionExhausted)
                SharedPool<RunningMethod<TMethod>>.Return(this);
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
internal abstract class MethodTaskSource<T> : ReusableTaskSource<T>
{
    public void Succeed(T result) => TrySucceed(result);

    public void Fail(Exception reason) => TryFail(reason);
}

using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>
/// An <c>async</c> method builder that keeps the state machine in a pooled object (<see cref="ReusableTaskSource{T}"/>). For methods that are called
/// for every request.
/// </summary>
internal struct PooledTaskBuilder<T>
{
    private AsyncMethodTaskSource<T>? _source;
    private T? _result;

    public static PooledTaskBuilder<T> Create() => default;

    /// <summary>What the method's caller awaits.</summary>
    public readonly ValueTask<T> Task => _source is null ? new ValueTask<T>(_result!) : new ValueTask<T>(_source, _source.Version);

#pragma warning disable CA1822 // The compiler calls them on the builder.
    public readonly void Start<TMethod>(ref TMethod stateMachine)
        where TMethod : IAsyncStateMachine => default(AsyncValueTaskMethodBuilder).Start(ref stateMachine);

    public readonly void SetStateMachine(IAsyncStateMachine stateMachine)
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

    public void AwaitOnCompleted<TAwaiter, TMethod>(ref TAwaiter awaiter, ref TMethod stateMachine)
        where TAwaiter : INotifyCompletion
        where TMethod : IAsyncStateMachine => awaiter.OnCompleted(GetContinuation(ref stateMachine));

    public void AwaitUnsafeOnCompleted<TAwaiter, TMethod>(ref TAwaiter awaiter, ref TMethod stateMachine)
        where TAwaiter : ICriticalNotifyCompletion
        where TMethod : IAsyncStateMachine => awaiter.UnsafeOnCompleted(GetContinuation(ref stateMachine));

    // The first await copies the state machine from the stack into the object. This builder is part of that copy, so _source must be set before the
    // copy is made.
    private Action GetContinuation<TMethod>(ref TMethod stateMachine)
        where TMethod : IAsyncStateMachine
    {
        if (_source is not StateMachineBox<TMethod> box)
        {
            _source = box = SharedObjectPool<StateMachineBox<TMethod>>.Rent();
            box.StateMachine = stateMachine;
        }
        box.Context = ExecutionContext.Capture();
        return box.MoveNextAction;
    }

    private sealed class FailedTaskSource : AsyncMethodTaskSource<T>
    {
        protected override void OnResultConsumed()
        {
            // Not pooled, because an exception costs more than this object.
        }
    }

    private sealed class StateMachineBox<TMethod> : AsyncMethodTaskSource<T>
        where TMethod : IAsyncStateMachine
    {
        private static readonly ContextCallback _moveNextCallback = static box => ((StateMachineBox<TMethod>)box!).StateMachine!.MoveNext();

        public TMethod? StateMachine;

        public StateMachineBox() => MoveNextAction = Run;

        public Action MoveNextAction { get; }

        public ExecutionContext? Context { get; set; }

        protected override void OnResultConsumed()
        {
            (StateMachine, Context) = (default, null);
            if (!IsVersionExhausted)
                SharedObjectPool<StateMachineBox<TMethod>>.Return(this);
        }

        private void Run()
        {
            if (Context is { } context)
                ExecutionContext.Run(context, _moveNextCallback, this);
            else
                StateMachine!.MoveNext();
        }
    }
}

/// <summary>The completion source of an async method.</summary>
internal abstract class AsyncMethodTaskSource<T> : ReusableTaskSource<T>
{
    public void Succeed(T result) => TrySucceed(result);

    public void Fail(Exception reason) => TryFail(reason);
}

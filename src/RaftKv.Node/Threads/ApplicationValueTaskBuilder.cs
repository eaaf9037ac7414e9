using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>Builds an <c>async</c> method whose <c>ValueTask</c> goes to the application; see <see cref="ApplicationBoundary"/>.</summary>
internal struct ApplicationValueTaskBuilder
{
    private AsyncValueTaskMethodBuilder _builder;

    public ValueTask Task => _builder.Task.ToApplication();

    public static ApplicationValueTaskBuilder Create() => default;

    public void Start<TMethod>(ref TMethod stateMachine)
        where TMethod : IAsyncStateMachine => _builder.Start(ref stateMachine);

    public void SetStateMachine(IAsyncStateMachine stateMachine) => _builder.SetStateMachine(stateMachine);

    public void SetResult() => _builder.SetResult();

    public void SetException(Exception reason) => _builder.SetException(reason);

    public void AwaitOnCompleted<TAwaiter, TMethod>(ref TAwaiter awaiter, ref TMethod stateMachine)
        where TAwaiter : INotifyCompletion
        where TMethod : IAsyncStateMachine => _builder.AwaitOnCompleted(ref awaiter, ref stateMachine);

    public void AwaitUnsafeOnCompleted<TAwaiter, TMethod>(ref TAwaiter awaiter, ref TMethod stateMachine)
        where TAwaiter : ICriticalNotifyCompletion
        where TMethod : IAsyncStateMachine => _builder.AwaitUnsafeOnCompleted(ref awaiter, ref stateMachine);
}

/// <inheritdoc cref="ApplicationValueTaskBuilder"/>
internal struct ApplicationValueTaskBuilder<T>
{
    private AsyncValueTaskMethodBuilder<T> _builder;

    public ValueTask<T> Task => _builder.Task.ToApplication();

    public static ApplicationValueTaskBuilder<T> Create() => default;

    public void Start<TMethod>(ref TMethod stateMachine)
        where TMethod : IAsyncStateMachine => _builder.Start(ref stateMachine);

    public void SetStateMachine(IAsyncStateMachine stateMachine) => _builder.SetStateMachine(stateMachine);

    public void SetResult(T result) => _builder.SetResult(result);

    public void SetException(Exception reason) => _builder.SetException(reason);

    public void AwaitOnCompleted<TAwaiter, TMethod>(ref TAwaiter awaiter, ref TMethod stateMachine)
        where TAwaiter : INotifyCompletion
        where TMethod : IAsyncStateMachine => _builder.AwaitOnCompleted(ref awaiter, ref stateMachine);

    public void AwaitUnsafeOnCompleted<TAwaiter, TMethod>(ref TAwaiter awaiter, ref TMethod stateMachine)
        where TAwaiter : ICriticalNotifyCompletion
        where TMethod : IAsyncStateMachine => _builder.AwaitUnsafeOnCompleted(ref awaiter, ref stateMachine);
}

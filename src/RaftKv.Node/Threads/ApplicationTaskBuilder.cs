using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>Builds an <c>async</c> method whose <c>Task</c> goes to the application; see <see cref="ApplicationBoundary"/>.</summary>
internal struct ApplicationTaskBuilder
{
    private AsyncTaskMethodBuilder _builder;

    public Task Task => _builder.Task.ToApplication();

    public static ApplicationTaskBuilder Create() => default;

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

/// <inheritdoc cref="ApplicationTaskBuilder"/>
internal struct ApplicationTaskBuilder<T>
{
    private AsyncTaskMethodBuilder<T> _builder;

    public Task<T> Task => _builder.Task.ToApplication();

    public static ApplicationTaskBuilder<T> Create() => default;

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

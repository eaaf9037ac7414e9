using RaftKv.Node.Threads;

namespace RaftKv.Coordination;

/// <summary>
/// The token that a decorator gets in place of its caller's. The library cancels its tokens on its own threads, for example on the timer when a lock
/// is lost, and a decorator's callbacks must not run there.
/// </summary>
internal readonly struct DecoratorCancellation : IDisposable
{
    private readonly CancellationTokenRegistration _registration;

    public DecoratorCancellation(CancellationToken callerToken)
    {
        CallerToken = callerToken;
        Token = callerToken;
        if (!callerToken.CanBeCanceled || callerToken.IsCancellationRequested)
            return;
        // The source is never disposed, because its cancellation may still be queued. Without a timer it holds nothing.
        CancellationTokenSource source = new();
        Token = source.Token;
        _registration = callerToken.UnsafeRegister(
            static source => Scheduler.RunOffLibraryThread(ApplicationCodeKind.Decorator, ((CancellationTokenSource)source!).Cancel), source);
    }

    public CancellationToken CallerToken { get; }

    public CancellationToken Token { get; }

    /// <summary>Returns the exception with the caller's token, by which callers recognize their own cancellation.</summary>
    public OperationCanceledException ToCallerException(OperationCanceledException canceled) => canceled is TaskCanceledException
        ? new TaskCanceledException(canceled.Message, canceled, CallerToken)
        : new OperationCanceledException(canceled.Message, canceled, CallerToken);

    public void Dispose() => _registration.Unregister();
}

using System.Runtime.CompilerServices;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Storage;

namespace RaftKv.Coordination;

/// <summary>Calls a decorator on a thread that it may block, and records which exceptions are the decorator's own.</summary>
/// <param name="decoratorType">The decorator's type, for the log.</param>
/// <param name="context">The context of the store behind all decorators.</param>
internal sealed class DecoratorInvoker(Type decoratorType, StoreContext context)
{
    private static readonly TimeSpan LogIntervalMin = TimeSpan.FromMinutes(1);

    private readonly LogRateLimiter _logLimiter = new(LogIntervalMin);

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    public async ValueTask<T> CallAsync<T>(
        Func<CancellationToken, ValueTask<T>> call, CancellationToken cancellationToken, ApplicationCodeKind kind = ApplicationCodeKind.Decorator)
    {
        using DecoratorCancellation cancellation = new(cancellationToken);
        return await CallAsync(call, cancellation, kind).InPlace();
    }

    public async ValueTask CallAsync(Func<CancellationToken, ValueTask> call, CancellationToken cancellationToken) =>
        await CallAsync(
            async token =>
            {
                await call(token).InPlace();
                return true;
            },
            cancellationToken).InPlace();

    /// <summary>Opens the sequence at its first read.</summary>
    public IAsyncEnumerable<T> Enumerate<T>(Func<CancellationToken, IAsyncEnumerable<T>> open, CancellationToken cancellationToken) =>
        new Sequence<T>(this, open, cancellationToken);

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<T> CallAsync<T>(Func<CancellationToken, ValueTask<T>> call, DecoratorCancellation cancellation, ApplicationCodeKind kind)
    {
        await new LeaveLibraryThreadAwaiter(kind);
        TraceSuppressor.UseOwnParent();
        try
        {
            return await call(cancellation.Token).InPlace();
        }
        catch (OperationCanceledException canceled) when (cancellation.CallerToken.IsCancellationRequested)
        {
            throw cancellation.ToCallerException(canceled);
        }
        catch (Exception failure) when (!IsFromStore(failure))
        {
            TransientFailureClassifier.MarkAsDecoratorFailure(failure);
            LogUnlessRecent(failure);
            throw;
        }
    }

    private bool IsFromStore(Exception failure) => failure is ObjectDisposedException
        ? context.MayBeClosed
        : failure is RaftKvException or InvalidRequestException or CompactedException or FutureRevisionException or StorageException;

    private void LogUnlessRecent(Exception failure)
    {
        if (_logLimiter.TryAcquire(context.Clock))
            CoordinationLog.DecoratorFailed(context.Logger, decoratorType.Name, failure);
    }

    private readonly struct LeaveLibraryThreadAwaiter(ApplicationCodeKind kind) : INotifyCompletion
    {
        public bool IsCompleted => DedicatedThreadContext.Owner is null;

        public LeaveLibraryThreadAwaiter GetAwaiter() => this;

        public void OnCompleted(Action continuation) => Scheduler.RunOffLibraryThread(kind, continuation);

        public void GetResult()
        {
            // There is no result: the await only switches threads.
        }
    }

    private sealed class Sequence<T>(DecoratorInvoker invoker, Func<CancellationToken, IAsyncEnumerable<T>> open, CancellationToken sequenceToken)
        : IAsyncEnumerable<T>
    {
        // The library never passes two different tokens.
        public IAsyncEnumerator<T> GetAsyncEnumerator(CancellationToken cancellationToken = default) =>
            new Enumerator<T>(invoker, open, new DecoratorCancellation(cancellationToken.CanBeCanceled ? cancellationToken : sequenceToken));
    }

    private sealed class Enumerator<T>(
        DecoratorInvoker invoker, Func<CancellationToken, IAsyncEnumerable<T>> open, DecoratorCancellation cancellation) : IAsyncEnumerator<T>
    {
        private IAsyncEnumerator<T>? _items;

        public T Current => _items!.Current;

        public ValueTask<bool> MoveNextAsync() => invoker.CallAsync(
            token => (_items ??= open(token).GetAsyncEnumerator(token)).MoveNextAsync(), cancellation, ApplicationCodeKind.Decorator);

        public ValueTask DisposeAsync()
        {
            cancellation.Dispose();
            return _items is null ? default : invoker.CallAsync(_ => _items.DisposeAsync(), CancellationToken.None);
        }
    }
}

using Grpc.Core;
using RaftKv.Etcd.Gateway;

namespace RaftKv.Etcd.Calls;

/// <summary>
/// Resets a gRPC stream whose write is canceled while the client is not reading. The gRPC library would report an internal error. Apart from the
/// call's own end, only a stop or a lost leader cancels a write, and only on streams that the client can safely repeat.
/// </summary>
internal sealed class ResettingStreamWriter<T>(IServerStreamWriter<T> stream, ServerCallContext context) : IServerStreamWriter<T>
{
    public WriteOptions? WriteOptions
    {
        get => stream.WriteOptions;
        set => stream.WriteOptions = value;
    }

    public Task WriteAsync(T message) => stream.WriteAsync(message);

    public Task WriteAsync(T message, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return Task.FromCanceled(cancellationToken);
        Task writeTask = stream.WriteAsync(message, CancellationToken.None);
        return writeTask.IsCompleted ? writeTask : ResetIfCanceledAsync(writeTask, cancellationToken);
    }

    private async Task ResetIfCanceledAsync(Task writeTask, CancellationToken cancellationToken)
    {
        await writeTask.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (writeTask.IsCompleted)
        {
            await writeTask.ConfigureAwait(false);
            return;
        }
        if (context.CancellationToken.IsCancellationRequested)
            context.ResolveHttpContext().ResetAsCanceled();
        else
            context.ResolveHttpContext().ResetAsUnavailable();
        // The write still uses the call's buffers, and ends with the reset.
        await writeTask.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        throw new OperationCanceledException(cancellationToken);
    }
}

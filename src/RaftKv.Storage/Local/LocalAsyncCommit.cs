// Storage stays synchronous. These tasks run nothing, and only report what a writing thread has done.
#pragma warning disable RS0030

namespace RaftKv.Storage.Local;

/// <summary>Submits a commit without waiting, and reports its outcome through a task.</summary>
internal static class LocalAsyncCommit
{
    public static Task<T> Start<T>(LocalCommitQueue queue, LocalBatch batch, Func<LocalCommitRequest, T> getResult, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(batch);
        // The caller continues. If it changed the batch during the write, the log and the store would receive different bytes.
        LocalCommitRequest request = new(batch.Copy());
        TaskCompletionSource<T> completion = new(TaskCreationOptions.RunContinuationsAsynchronously);
        CancellationTokenRegistration registration = token.CanBeCanceled ? token.UnsafeRegister(_ => queue.Cancel(request, token), null) : default;
        request.OnDone = () =>
        {
            registration.Unregister();
            _ = request.Error switch
            {
                null => completion.TrySetResult(getResult(request)),
                OperationCanceledException => completion.TrySetCanceled(token),
                _ => completion.TrySetException(request.Error),
            };
        };
        queue.Submit(request, token);
        return completion.Task;
    }
}

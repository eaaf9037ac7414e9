using Grpc.Core;
using RaftKv.Client.Calls;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Writing;

/// <summary>One attempt of a write on a stream. It is either claimed for sending or failed before it is sent, never both.</summary>
internal sealed class StreamedWriteAttempt(SessionWrite write, int sizeBytes, Scheduler scheduler) : TaskCompletionSource<SessionResult>
{
    private const int WaitingState = 0;
    private const int ClaimedState = 1;
    private const int DroppedState = 2;

    private int _sendState;
    private TaskCompletionSource? _lateResponse;

    public SessionWrite Write => write;

    public int SizeBytes => sizeBytes;

    /// <summary>How long the server may work on the write.</summary>
    public int TimeoutMs { get; init; }

    /// <summary>If the attempt was canceled in flight, this succeeds when the write is applied, and is canceled when it fails.</summary>
    public Task? LateResponse => Volatile.Read(ref _lateResponse)?.Task;

    /// <summary>Claims the write for sending. Returns false if it has already failed as unsent.</summary>
    public bool TryClaimForSending() => Interlocked.CompareExchange(ref _sendState, ClaimedState, WaitingState) == WaitingState;

    /// <summary>Completes the attempt with the server's result.</summary>
    public void Complete(SessionResult result)
    {
        if (result.Failure is { } failure)
        {
            Fail(new RpcException(new Status((StatusCode)failure.Code, failure.Message)));
            Interlocked.Exchange(ref _lateResponse, null)?.SetCanceled();
            return;
        }
        using (scheduler.MarkAsLibraryThread())
            TrySetResult(result);
        Interlocked.Exchange(ref _lateResponse, null)?.SetResult();
    }

    /// <summary>Fails the attempt because its caller has stopped waiting.</summary>
    public void Cancel()
    {
        Status status = new(StatusCode.Cancelled, "");
        if (!TryDropBeforeSend())
            Interlocked.Exchange(ref _lateResponse, new TaskCompletionSource());
        // The response may have arrived just before.
        if (Task.IsCompleted)
            Interlocked.Exchange(ref _lateResponse, null)?.SetCanceled();
        Fail(TryDropBeforeSend() ? new UnsentException(status) : new RpcException(status));
    }

    /// <summary>Fails the attempt because the stream ended. For a write that was sent, the outcome is unknown whatever the stream's status.</summary>
    public void FailOnStreamEnd(Status status)
    {
        Fail(TryDropBeforeSend()
            ? new UnsentException(status)
            : new RpcException(new Status(StatusCode.Unavailable, $"The stream of writes has ended: {status.Detail}", status.DebugException)));
        Interlocked.Exchange(ref _lateResponse, null)?.SetCanceled();
    }

    private void Fail(RpcException error)
    {
        using (scheduler.MarkAsLibraryThread())
            TrySetException(error);
    }

    private bool TryDropBeforeSend() => Interlocked.CompareExchange(ref _sendState, DroppedState, WaitingState) != ClaimedState;
}

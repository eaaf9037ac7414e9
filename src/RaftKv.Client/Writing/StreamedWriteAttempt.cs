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

    public SessionWrite Write => write;

    public int SizeBytes => sizeBytes;

    /// <summary>Claims the write for sending. Returns false if it has already failed as unsent.</summary>
    public bool TryClaimForSending() => Interlocked.CompareExchange(ref _sendState, ClaimedState, WaitingState) == WaitingState;

    /// <summary>Completes the attempt with the server's result.</summary>
    public void Complete(SessionResult result)
    {
        if (result.Failure is { } failure)
        {
            Fail(new RpcException(new Status((StatusCode)failure.Code, failure.Message)));
            return;
        }
        using (scheduler.MarkAsLibraryThread())
            TrySetResult(result);
    }

    /// <summary>Fails the attempt because its caller has stopped waiting.</summary>
    public void Cancel()
    {
        Status status = new(StatusCode.Cancelled, "");
        Fail(TryDropBeforeSend() ? new UnsentException(status) : new RpcException(status));
    }

    /// <summary>Fails the attempt because the stream ended. For a write that was sent, the outcome is unknown whatever the stream's status.</summary>
    public void FailOnStreamEnd(Status status) => Fail(TryDropBeforeSend()
        ? new UnsentException(status)
        : new RpcException(new Status(StatusCode.Unavailable, $"The stream of writes has ended: {status.Detail}", status.DebugException)));

    private void Fail(RpcException error)
    {
        using (scheduler.MarkAsLibraryThread())
            TrySetException(error);
    }

    private bool TryDropBeforeSend() => Interlocked.CompareExchange(ref _sendState, DroppedState, WaitingState) != ClaimedState;
}

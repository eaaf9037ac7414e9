using System.Runtime.CompilerServices;
using RaftKv.Node;

namespace RaftKv.Calls;

/// <summary>
/// Awaited after a read barrier, to leave the member's loop. A long read there would stop heartbeats and writes, and cost the leadership.
/// See LongReadTests.
/// </summary>
internal readonly struct ReadThread(IRaftNode node, CancellationToken cancellationToken) : ICriticalNotifyCompletion
{
    public bool IsCompleted => false;

    /// <summary>Waits for a barrier. Awaited in place, it ends on a read thread, or on the caller's if there was nothing to wait for.</summary>
    public static async ValueTask AfterAsync(ValueTask barrier, IRaftNode node, CancellationToken cancellationToken)
    {
        bool waits = !barrier.IsCompleted;
        await barrier.InPlace();
        if (waits)
            await new ReadThread(node, cancellationToken);
    }

    public ReadThread GetAwaiter() => this;

    // Nothing is read for a caller who has gone meanwhile.
    public void GetResult() => cancellationToken.ThrowIfCancellationRequested();

    public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

    public void UnsafeOnCompleted(Action continuation) => node.ContinueRead(continuation);
}

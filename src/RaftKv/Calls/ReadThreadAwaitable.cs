using System.Runtime.CompilerServices;
using RaftKv.Node;

namespace RaftKv.Calls;

/// <summary>
/// An awaitable that moves a read from the member's main loop to a read thread, after a read barrier. A long read on the loop would block heartbeats
/// and writes, and the member could lose leadership. See LongReadTests.
/// </summary>
internal readonly struct ReadThreadAwaitable(IRaftNode node, CancellationToken cancellationToken) : ICriticalNotifyCompletion
{
    public bool IsCompleted => false;

    /// <summary>Waits for a read barrier, then switches to a read thread. If the barrier is already complete, stays on the caller's thread.</summary>
    public static async ValueTask SwitchAfterBarrierAsync(ValueTask barrier, IRaftNode node, CancellationToken cancellationToken)
    {
        bool isPending = !barrier.IsCompleted;
        await barrier.InPlace();
        if (isPending)
            await new ReadThreadAwaitable(node, cancellationToken);
    }

    public ReadThreadAwaitable GetAwaiter() => this;

    // Skips the read if the caller has canceled meanwhile.
    public void GetResult() => cancellationToken.ThrowIfCancellationRequested();

    public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

    public void UnsafeOnCompleted(Action continuation) => node.ContinueRead(continuation);
}

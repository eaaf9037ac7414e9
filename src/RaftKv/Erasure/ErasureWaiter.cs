using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Threads;

namespace RaftKv.Erasure;

/// <summary>Waits for a condition on the store and the node's status. The state machine and the node notify it of changes.</summary>
internal sealed class ErasureWaiter(IRaftNode node, ProgressSignal progress)
{
    // Timers accept no longer delay, so a longer timeout counts as infinite.
    private static readonly TimeSpan TimeoutMax = TimeSpan.FromDays(49);

    // The member's clock may be a fake that an application's test never advances.
    private readonly TimeProvider _time = Scheduler.Of(node.Time);

    /// <summary>Checks a condition on a read thread after each change, until it holds. Returns false if the timeout expires first.</summary>
    /// <exception cref="RaftKvException">The member has stopped.</exception>
    public async Task<bool> WaitAsync(Func<bool> condition, TimeSpan timeout, CancellationToken cancellationToken = default)
    {
        using CancellationTokenSource finished = new();
        Task deadline = Task.Delay(timeout > TimeoutMax ? Timeout.InfiniteTimeSpan : timeout, _time, finished.Token);
        Task statusChanged = Task.CompletedTask;
        try
        {
            while (true)
            {
                RaftNodeStatus known = node.Status;
                if (known.StopReason is { } reason)
                    throw new RaftKvException(reason.Message, WriteOutcome.Unknown, null, reason) { Error = reason.Error };
                await new ReadThreadAwaitable(node, cancellationToken);
                Task progressed = progress.NextNotification;
                if (condition())
                    return true;
                if (deadline.IsCompleted)
                    return false;
                if (statusChanged.IsCompleted)
                    statusChanged = node.WaitForStatusAsync(status => HasChanged(known, status), finished.Token);
                await Task.WhenAny(progressed, statusChanged, deadline).WaitAsync(cancellationToken).InPlace();
            }
        }
        finally
        {
            finished.Cancel();
        }
    }

    // The applied index covers changes of keys, such as those of objects. The node publishes it once per tick, not after each batch.
    private static bool HasChanged(RaftNodeStatus known, RaftNodeStatus status) => status.StopReason is not null
        || status.Applied != known.Applied || status.ActiveFormat != known.ActiveFormat
        || status.LeadingTerm != known.LeadingTerm || status.Raft.Leader != known.Raft.Leader
        || status.Raft.ConfigurationIndex != known.Raft.ConfigurationIndex || status.Health != known.Health
        || status.IsRebuilding != known.IsRebuilding || status.IsStateDisputed != known.IsStateDisputed;
}

using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Threads;

namespace RaftKv.Erasure;

/// <summary>Waits for a condition on the store and the node's status. The state machine and the node notify it of changes.</summary>
internal sealed class ErasureConditionWaiter(IRaftNode node, ProgressSignal progressSignal)
{
    // Timers accept no longer delay, so a longer timeout counts as infinite.
    private static readonly TimeSpan TimeoutMax = TimeSpan.FromDays(49);

    // The member's clock may be a fake that an application's test never advances.
    private readonly TimeProvider _timeProvider = Scheduler.FromTimeProvider(node.Time);

    /// <summary>Checks a condition on a read thread after each change, until it holds. Returns false if the timeout expires first.</summary>
    /// <exception cref="RaftKvException">The member has stopped.</exception>
    public async Task<bool> WaitAsync(Func<bool> condition, TimeSpan timeout, CancellationToken cancellationToken = default)
    {
        using CancellationTokenSource waitCancellation = new();
        Task timeoutTask =
            InPlaceTask.DelayCanceledOnPool(timeout > TimeoutMax ? Timeout.InfiniteTimeSpan : timeout, _timeProvider, waitCancellation.Token);
        Task statusChangedTask = Task.CompletedTask;
        try
        {
            while (true)
            {
                RaftNodeStatus knownStatus = node.Status;
                if (knownStatus.StopReason is { } reason)
                    throw new RaftKvException(reason.Message, WriteOutcome.Unknown, null, reason) { Error = reason.Error };
                await new ReadThreadAwaitable(node, cancellationToken);
                Task progressTask = progressSignal.NextNotification;
                if (condition())
                    return true;
                if (timeoutTask.IsCompleted)
                    return false;
                if (statusChangedTask.IsCompleted)
                    statusChangedTask = node.WaitForStatusAsync(status => HasChanged(knownStatus, status), waitCancellation.Token);
                await InPlaceTask.WhenAny(progressTask, statusChangedTask, timeoutTask).OrCanceled(cancellationToken).InPlace();
            }
        }
        finally
        {
            waitCancellation.Cancel();
        }
    }

    // The applied index covers changes of keys, such as those of objects. The node publishes it once per tick, not after each batch.
    private static bool HasChanged(RaftNodeStatus knownStatus, RaftNodeStatus status) => status.StopReason is not null
        || status.Applied != knownStatus.Applied || status.ActiveFormat != knownStatus.ActiveFormat
        || status.TermIfLeader != knownStatus.TermIfLeader || status.Raft.Leader != knownStatus.Raft.Leader
        || status.Raft.ConfigurationIndex != knownStatus.Raft.ConfigurationIndex || status.Health != knownStatus.Health
        || status.IsRebuilding != knownStatus.IsRebuilding || status.IsStateDisputed != knownStatus.IsStateDisputed;
}

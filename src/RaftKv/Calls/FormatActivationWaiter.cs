using RaftKv.Node;

namespace RaftKv.Calls;

/// <summary>Delays a request until the cluster has activated the machine format that the request needs. Thread-safe.</summary>
internal sealed class FormatActivationWaiter(IStoreNode node)
{
    // How long to wait for a format. A new cluster activates its newest format only after its members have contacted each other.
    private static readonly TimeSpan _formatActivationWaitMax = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _formatPollInterval = TimeSpan.FromMilliseconds(20);

    private volatile bool _hasFormatWaitExpired;

    public bool IsActive(int format) => format <= node.Status.ActiveFormat.Machine;

    /// <summary>Waits briefly until a state machine format is active. A format is inactive only just after bootstrap and during upgrades.</summary>
    /// <exception cref="RaftKvException"><see cref="RaftKvError.FormatNotActive"/>: the format did not become active.</exception>
    public async ValueTask WaitAsync(int format, CancellationToken cancellationToken)
    {
        if (IsActive(format))
            return;
        StoreCallDeadline deadline = node.CallTimeout.StartDeadline();
        await node.ReadBarrierAsync(cancellationToken).InPlace();
        (TimeSpan waitedTime, long appliedIndex) = (TimeSpan.Zero, node.Status.Applied.Value);
        while (!IsActive(format))
        {
            // A request timeout may be shorter than the wait. The caller should still learn that the format is the cause.
            if (_hasFormatWaitExpired || waitedTime > _formatActivationWaitMax
                || (deadline.RemainingTime <= _formatPollInterval && waitedTime > node.CallTimeout.Duration / 2))
            {
                _hasFormatWaitExpired = true;
                string message = $"This operation needs format {format} of the store, but format {node.Status.ActiveFormat.Machine} is active. "
                    + "Upgrade all members, and activate the new format.";
                throw new RaftKvException(message, WriteOutcome.NotApplied, node.Leader) { Error = RaftKvError.FormatNotActive };
            }
            await deadline.WithDeadline(node.PauseAsync(_formatPollInterval, cancellationToken)).InPlace();
            // If the node has stopped, the barrier throws the reason.
            if (node.Stopped.IsCompleted)
                await node.ReadBarrierAsync(cancellationToken).InPlace();
            // Count only time in which the format could have become active: neither a stall of the process, nor the wait for a slow flush.
            RaftNodeStatus status = node.Status;
            if (status.Applied.Value > appliedIndex || status.Applied == status.Raft.Last.Index)
                waitedTime += _formatPollInterval;
            appliedIndex = status.Applied.Value;
        }
    }
}

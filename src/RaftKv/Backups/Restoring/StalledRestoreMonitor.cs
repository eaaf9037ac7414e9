using Microsoft.Extensions.Logging;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Telemetry;
using RaftKv.Raft;

namespace RaftKv.Backups;

/// <summary>
/// Watches a restore on a member that opened before it began, because the member lacks the setting Restore. Only a leader with the setting resumes a
/// restore, so this member transfers its leadership when no more pieces arrive.
/// </summary>
internal sealed class StalledRestoreMonitor(IRaftNode node, RestoreGate gate, ILogger logger)
{
    // A deposed leader keeps sending its pieces through this one, so a short pause is no stall.
    private static readonly TimeSpan StallTimeMin = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private (long AppliedBytes, long Since)? _progressAsLeader;
    private long? _reportedStallBytes;
    private string? _reportedReason;
    private int _transferCount;

    /// <summary>Called periodically. It does not block.</summary>
    public void Tick()
    {
        if (gate.ClosedReason is not { } reason || node.Status is not { StopReason: null } status)
            return;
        using Lock.Scope scope = _lock.EnterScope();
        if (reason != _reportedReason)
            BackupLog.PartiallyRestored(logger, status.NodeId, _reportedReason = reason);
        long appliedBytes = gate.AppliedBytes;
        if (status.Raft.Role != Role.Leader || gate.HasRestoreFailed)
            _progressAsLeader = null;
        else if (_progressAsLeader?.AppliedBytes != appliedBytes)
            _progressAsLeader = (appliedBytes, node.Time.GetTimestamp());
        else if (node.Time.GetElapsedTime(_progressAsLeader.Value.Since) >= StallTimeMin)
            HandleStall(status, appliedBytes);
    }

    private void HandleStall(RaftNodeStatus status, long appliedBytes)
    {
        if (_reportedStallBytes != appliedBytes)
        {
            BackupLog.PartiallyRestored(logger, status.NodeId,
                "The restore has stalled, because this leader lacks the setting Restore. It offers the leadership to the other voters. If none of "
                + $"them continues the restore, {BootstrapRestoreRunner.ResumeAdvice}.");
        }
        (_reportedStallBytes, _progressAsLeader) = (appliedBytes, null);
        // The voters take turns, because their settings are unknown.
        NodeId[] otherVoters = [.. status.Raft.Configuration.Voters.ToArray().Where(voter => voter != status.NodeId)];
        if (otherVoters.Length > 0)
            _ = TransferLeadershipAsync(otherVoters[_transferCount++ % otherVoters.Length]);
    }

    private async Task TransferLeadershipAsync(NodeId target)
    {
        TraceSuppressor.Suppress();
        try
        {
            await node.TransferLeadershipAsync(target).InPlace();
        }
        catch (RaftKvException)
        {
            // The stall is logged, and the next attempt goes to another voter.
        }
    }
}

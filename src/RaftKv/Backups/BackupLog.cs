using Microsoft.Extensions.Logging;
using RaftKv.Machine;
using RaftKv.Raft;

namespace RaftKv.Backups;

/// <summary>Log messages for backups and restores. Event IDs share one number space with the node's, and are never reused.</summary>
internal static partial class BackupLog
{
    [LoggerMessage(230, LogLevel.Information, "Node {Node} saved and verified the full backup {File}")]
    public static partial void FullSaved(ILogger logger, NodeId node, string file);

    [LoggerMessage(231, LogLevel.Error, "Node {Node} cannot save backups and will retry: {Failure}")]
    public static partial void Failed(ILogger logger, NodeId node, string failure);

    [LoggerMessage(232, LogLevel.Warning, "Node {Node} takes an unplanned full backup, because {Reason}")]
    public static partial void Gap(ILogger logger, NodeId node, string reason);

    [LoggerMessage(233, LogLevel.Information, "Node {Node} {Step}")]
    public static partial void Restoring(ILogger logger, NodeId node, string step);

    [LoggerMessage(234, LogLevel.Warning, "Node {Node} starts a new backup history, because {Target} has files up to {File} that this cluster did "
        + "not write. This is expected if its data directories were put back from a copy. If they were cloned, give the clone its own target")]
    public static partial void Diverged(ILogger logger, NodeId node, string? target, string file);

    [LoggerMessage(235, LogLevel.Warning, "Node {Node} has stopped as the last leader, and revisions {First} to {Last} may be missing from the "
        + "backup. Keep the data directories until the cluster has run again and saved them")]
    public static partial void LastUnsaved(ILogger logger, NodeId node, long first, long last);

    [LoggerMessage(236, LogLevel.Warning, "Node {Node} ignores the setting Restore, because its store has been written to (revision {Revision}). "
        + "To restore the backup, " + RestoreGate.StartOverAdvice + ". Keep the old directories, because the backup may lack their data")]
    public static partial void RestoreIgnored(ILogger logger, NodeId node, long revision);

    [LoggerMessage(238, LogLevel.Warning, "Node {Node} is restoring a backup: {Warning}")]
    public static partial void RestoreWarning(ILogger logger, NodeId node, string warning);

    [LoggerMessage(239, LogLevel.Warning, "Node {Node} cannot delete old backup files and will retry. Saving and restoring are not affected: "
        + "{Failure}")]
    public static partial void PruningFailed(ILogger logger, NodeId node, string failure);

    [LoggerMessage(240, LogLevel.Warning, "Node {Node} refuses requests, because its store is partially restored. {Reason}")]
    public static partial void PartiallyRestored(ILogger logger, NodeId node, string reason);

    [LoggerMessage(241, LogLevel.Warning, "Node {Node} is about to compact the history up to revision {Revision}, which is not saved to {Target} "
        + "yet. If it does, new writes cannot be restored until a full backup is complete. Check the target and its speed, or keep more history")]
    public static partial void CompactsUnsaved(ILogger logger, NodeId node, long revision, string? target);

    [LoggerMessage(242, LogLevel.Warning, "Node {Node} has completed no backup to {Target} for more than {Age}, so the backups are overdue. "
        + "Check that the target works, and that it is faster than the writes")]
    public static partial void Overdue(ILogger logger, NodeId node, string? target, TimeSpan age);

    [LoggerMessage(700, LogLevel.Warning, "Node {Node} saves no backups. {Failure}")]
    public static partial void SettingMissing(ILogger logger, NodeId node, string failure);

    [LoggerMessage(229, LogLevel.Warning, "Node {Node} and the leader disagree about backup encryption. {Mismatch}")]
    public static partial void KeyMismatch(ILogger logger, NodeId node, string mismatch);
}

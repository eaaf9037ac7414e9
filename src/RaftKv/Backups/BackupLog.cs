using Microsoft.Extensions.Logging;
using RaftKv.Raft;

namespace RaftKv.Backups;

/// <summary>What backups and restores write to the log. Event ids are shared with the node's and never reused.</summary>
internal static partial class BackupLog
{
    [LoggerMessage(230, LogLevel.Information, "Node {Node} saved and verified the full backup {File}")]
    public static partial void FullSaved(ILogger logger, NodeId node, string file);

    [LoggerMessage(231, LogLevel.Error, "Node {Node} cannot save backups, and tries again: {Failure}")]
    public static partial void Failed(ILogger logger, NodeId node, string failure);

    [LoggerMessage(232, LogLevel.Warning, "Node {Node} begins anew with a full backup, because {Reason}")]
    public static partial void Gap(ILogger logger, NodeId node, string reason);

    [LoggerMessage(233, LogLevel.Information, "Node {Node} {Step}")]
    public static partial void Restoring(ILogger logger, NodeId node, string step);
}

using Microsoft.Extensions.Logging;
using RaftKv.Raft;

namespace RaftKv.Erasure;

/// <summary>The log messages of an erasure.</summary>
internal static partial class ErasureLog
{
    [LoggerMessage(260, LogLevel.Information, "Node {Node} erased from its files what was deleted or overwritten before revision {Revision}")]
    public static partial void Done(ILogger logger, NodeId node, long revision);

    [LoggerMessage(261, LogLevel.Warning, "Node {Node} could not erase its files, and will try again: {Reason}")]
    public static partial void Failed(ILogger logger, NodeId node, string reason, Exception? defect);

    [LoggerMessage(262, LogLevel.Warning, "Node {Node} deleted {File} for an erasure; the file had been set aside as damaged")]
    public static partial void DamagedDeleted(ILogger logger, NodeId node, string file);

    [LoggerMessage(263, LogLevel.Warning, "Node {Node} still holds erased data in {Remainder}")]
    public static partial void Remains(ILogger logger, NodeId node, string remainder);

    [LoggerMessage(264, LogLevel.Warning, "Node {Node} delays an erasure until the backups have saved revision {Revision}")]
    public static partial void AwaitsBackup(ILogger logger, NodeId node, long revision);
}

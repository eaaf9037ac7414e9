using Microsoft.Extensions.Logging;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Discovery's log messages. Event IDs share a range with the node's and are never reused.</summary>
internal static partial class DiscoveryLogMessages
{
    [LoggerMessage(130, LogLevel.Information, "Node {Node}: {Decision}")]
    public static partial void Decided(ILogger logger, NodeId node, string decision);

    [LoggerMessage(142, LogLevel.Information, "Node {Node} has no leader. {Reason}")]
    public static partial void BeginsToWait(ILogger logger, NodeId node, string reason);

    [LoggerMessage(131, LogLevel.Warning, "Node {Node} has no leader. {Reason}")]
    public static partial void Waits(ILogger logger, NodeId node, string reason);
}

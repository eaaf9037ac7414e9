using Microsoft.Extensions.Logging;
using RaftKv.Raft;

namespace RaftKv.Housekeeping;

/// <summary>The store's log messages. Event IDs share one number space with the node's, and are never reused.</summary>
internal static partial class StoreLogMessages
{
    public static ILogger CreateLogger(KeyValueStoreOptions options) => GuardedLogger.Create(options.LoggerFactory, "RaftKv.KeyValueStore");

    public static void MemoryDivided(ILogger logger, NodeId node, StoreMemory memory)
    {
        if (!logger.IsEnabled(LogLevel.Information))
            return;
        MemoryDivided(
            logger, node, ToMebibytes(memory.BudgetBytes), ToMebibytes(memory.CacheBytes), ToMebibytes(memory.WatchCacheBytes),
            ToMebibytes(memory.NodeBytes), ToMebibytes(memory.RequestBytes), ToMebibytes(memory.AnswerBytes));
    }

    public static void NoRoomForSnapshot(ILogger logger, NodeId node, string directory, long neededBytes, long? freeBytes)
    {
        string need = neededBytes > 0 ? $"about {(neededBytes >> 20) + 1} MiB" : "as much as the leader's store uses";
        NoRoomForSnapshot(logger, node, directory, freeBytes is { } bytes ? $"{need}, and {bytes >> 20} MiB are free" : need);
    }

    [LoggerMessage(60, LogLevel.Error, "Node {Node} raised the alarm {Alarm}: the cluster rejects puts and new leases until it is cleared")]
    public static partial void AlarmRaised(ILogger logger, NodeId node, AlarmKind alarm);

    [LoggerMessage(61, LogLevel.Information, "Node {Node} cleared the alarm {Alarm}, because its cause is gone")]
    public static partial void AlarmEnded(ILogger logger, NodeId node, AlarmKind alarm);

    [LoggerMessage(62, LogLevel.Debug, "Node {Node} compacted the history before revision {Revision}")]
    public static partial void Compacted(ILogger logger, NodeId node, long revision);

    [LoggerMessage(63, LogLevel.Error, "Periodic work of the store failed and will be retried")]
    public static partial void TimerFailed(ILogger logger, Exception failure);

    [LoggerMessage(64, LogLevel.Warning, "Node {Node}: {Warning}")]
    public static partial void HistoryLarge(ILogger logger, NodeId node, string warning);

    [LoggerMessage(65, LogLevel.Error, "Node {Node} cannot catch up, because {Directory} has no room for a snapshot from another member. It needs "
        + "{Sizes}. Free disk space or enlarge the disk, or delete keys and compact. The member keeps its data, and resumes automatically")]
    private static partial void NoRoomForSnapshot(ILogger logger, NodeId node, string directory, string sizes);

    [LoggerMessage(68, LogLevel.Information, "Node {Node} divides its memory budget of {BudgetMebibytes} MiB: CacheBytes {CacheMebibytes} MiB, "
        + "WatchCacheBytes {WatchCacheMebibytes} MiB, MemoryBytesMax {NodeMebibytes} MiB, large requests {RequestMebibytes} MiB, large responses "
        + "{ResponseMebibytes} MiB. A size that equals its default is reduced to its share of the budget, even if it was set explicitly")]
    private static partial void MemoryDivided(
        ILogger logger, NodeId node, double budgetMebibytes, double cacheMebibytes, double watchCacheMebibytes, double nodeMebibytes,
        double requestMebibytes, double responseMebibytes);

    [LoggerMessage(220, LogLevel.Information, "Node {Node}: an operator at {Remote} requested {Operation}")]
    public static partial void OperatorAsks(ILogger logger, NodeId node, string remote, string operation);

    private static double ToMebibytes(long bytes) => Math.Round(bytes / (1024.0 * 1024), 1);
}

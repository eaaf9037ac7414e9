using Microsoft.Extensions.Logging;

namespace RaftKv.Objects;

/// <summary>What replicated objects write to the log. Event ids are shared with the node's and never reused.</summary>
internal static partial class ObjectLog
{
    [LoggerMessage(200, LogLevel.Critical, "{Reason}")]
    public static partial void Stopped(ILogger logger, string reason, Exception cause);

    [LoggerMessage(201, LogLevel.Error, "{Warning}")]
    public static partial void Diverged(ILogger logger, string warning);

    [LoggerMessage(202, LogLevel.Error, "{Warning}")]
    public static partial void NotSerialized(ILogger logger, string warning, Exception? cause);

    [LoggerMessage(203, LogLevel.Warning, "The object '{Name}' could not store a snapshot or delete old commands, and tries again later: {Reason}")]
    public static partial void SnapshotFailed(ILogger logger, string name, string reason);
}

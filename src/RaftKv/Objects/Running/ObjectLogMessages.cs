using Microsoft.Extensions.Logging;

namespace RaftKv.Objects;

/// <summary>Log messages for replicated objects. Event IDs share one number space with the node's, and are never reused.</summary>
internal static partial class ObjectLogMessages
{
    [LoggerMessage(200, LogLevel.Critical, "{Reason}")]
    public static partial void Stopped(ILogger logger, string reason, Exception cause);

    [LoggerMessage(201, LogLevel.Error, "{Warning}")]
    public static partial void Diverged(ILogger logger, string warning);

    [LoggerMessage(202, LogLevel.Error, "{Warning}")]
    public static partial void NotSerialized(ILogger logger, string warning, Exception? cause);

    [LoggerMessage(204, LogLevel.Warning, "The command at {Position} of the object '{Name}' succeeded on this replica, but is recorded as failed or "
        + "skipped. The replica rebuilds its state without it.")]
    public static partial void Overruled(ILogger logger, string name, string position);

    [LoggerMessage(203, LogLevel.Warning, "The object '{Name}' could not {Action}, and tries again later: {Reason}")]
    public static partial void UpkeepFailed(ILogger logger, string name, string action, string reason);

    [LoggerMessage(206, LogLevel.Information, "The object '{Name}' was migrated to version {Version}.")]
    public static partial void Migrated(ILogger logger, string name, int version);

    [LoggerMessage(207, LogLevel.Warning, "{Warning}")]
    public static partial void Warned(ILogger logger, string warning, Exception? cause);
}

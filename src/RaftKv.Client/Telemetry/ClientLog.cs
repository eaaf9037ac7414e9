using Microsoft.Extensions.Logging;

namespace RaftKv.Client.Telemetry;

/// <summary>The client's log messages. Event IDs are unique across the library, and are never reused.</summary>
internal static partial class ClientLog
{
    [LoggerMessage(90, LogLevel.Warning, "{EndPoint} is unreachable, and is retried with backoff: {Reason}")]
    public static partial void Rests(ILogger logger, string endPoint, string reason);

    [LoggerMessage(91, LogLevel.Information, "{EndPoint} is reachable again")]
    public static partial void Answers(ILogger logger, string endPoint);

    [LoggerMessage(92, LogLevel.Information, "The watch stream was interrupted; {Count} watches resume at {EndPoint}")]
    public static partial void WatchesGoOn(ILogger logger, string endPoint, int count);

    [LoggerMessage(99, LogLevel.Warning, "Replaced and removed cache entries stay readable in the history until it is compacted, because the servers "
        + "refused to drop them: {Reason}")]
    public static partial void CacheStaysInHistory(ILogger logger, string reason);
}

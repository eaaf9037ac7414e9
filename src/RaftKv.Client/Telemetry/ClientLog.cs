using Microsoft.Extensions.Logging;

namespace RaftKv.Client.Telemetry;

/// <summary>What a client writes to the log. Event ids are shared with all of the library and never reused.</summary>
internal static partial class ClientLog
{
    [LoggerMessage(90, LogLevel.Warning, "{EndPoint} does not answer and is asked less often until it does: {Reason}")]
    public static partial void Rests(ILogger logger, string endPoint, string reason);

    [LoggerMessage(91, LogLevel.Information, "{EndPoint} answers again")]
    public static partial void Answers(ILogger logger, string endPoint);

    [LoggerMessage(92, LogLevel.Information, "The connection with the watches has ended and they go on at {EndPoint}: {Count}")]
    public static partial void WatchesGoOn(ILogger logger, string endPoint, int count);

    [LoggerMessage(99, LogLevel.Warning, "Replaced and removed cache entries stay readable in the history until it is compacted, because the servers "
        + "refused to drop them: {Reason}")]
    public static partial void CacheStaysInHistory(ILogger logger, string reason);
}

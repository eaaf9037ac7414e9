using Microsoft.Extensions.Logging;

namespace RaftKv.Hosting.Http;

/// <summary>The log events of the application's HTTP requests.</summary>
internal static partial class HttpLog
{
    [LoggerMessage(EventId = 600, Message = "A call of the store failed, so the request gets the status {Status}")]
    public static partial void RequestFailed(ILogger logger, LogLevel level, int status, Exception failure);

    [LoggerMessage(601, LogLevel.Information, "A feed has ended because the store is unavailable, so its consumer must reconnect: {Reason}")]
    public static partial void FeedEnded(ILogger logger, string reason);
}

using Microsoft.Extensions.Logging;

namespace RaftKv.Coordination;

/// <summary>Log messages of elections, locks, views and the service registry. Event IDs are unique across the library, and never reused.</summary>
internal static partial class CoordinationLog
{
    [LoggerMessage(350, LogLevel.Information, "{Candidate} is the leader of {Election}, with fencing token {FencingToken}")]
    public static partial void LeadershipStarted(ILogger logger, string candidate, string election, long fencingToken);

    [LoggerMessage(351, LogLevel.Information, "{Candidate} resigns as the leader of {Election}, with fencing token {FencingToken}: {Reason}")]
    public static partial void LeadershipEnded(ILogger logger, string candidate, string election, long fencingToken, string reason);

    [LoggerMessage(352, LogLevel.Warning, "{Candidate} has lost the leadership of {Election}, with fencing token {FencingToken}: {Reason}")]
    public static partial void LeadershipLost(ILogger logger, string candidate, string election, long fencingToken, string reason);

    [LoggerMessage(353, LogLevel.Warning, "This process has lost {Count} of its locks and semaphore slots, beginning with {Examples}")]
    public static partial void LocksLost(ILogger logger, int count, string examples);

    [LoggerMessage(354, LogLevel.Warning, "This instance of {Service} cannot register, and keeps trying: {Reason}")]
    public static partial void RegistrationDelayed(ILogger logger, string service, string reason);

    [LoggerMessage(355, LogLevel.Warning, "This instance of {Service} is not registered, and has stopped trying: {Reason}")]
    public static partial void RegistrationEnded(ILogger logger, string service, string reason);

    [LoggerMessage(358, LogLevel.Warning, "The view of '{Prefix}' lacks the key '{Key}' until its value is corrected. {Reason}")]
    public static partial void ViewValueUnreadable(ILogger logger, string prefix, string key, string reason);

    [LoggerMessage(379, LogLevel.Warning, "The store's decorator {Decorator} has thrown. Further exceptions are not logged for a minute")]
    public static partial void DecoratorFailed(ILogger logger, string decorator, Exception failure);
}

using Microsoft.Extensions.Logging;
using RaftKv.Raft;

namespace RaftKv.Hosting.Running;

/// <summary>Log messages of the hosted services. Event IDs share one number space with the node's, and are never reused.</summary>
internal static partial class HostingLog
{
    [LoggerMessage(80, LogLevel.Information, "The store is open: member {Node}, revision {Revision}")]
    public static partial void Opened(ILogger logger, NodeId node, long revision);

    [LoggerMessage(81, LogLevel.Critical, "The store cannot be opened, so the application stops unless it is configured to continue: {Reason}")]
    public static partial void NotOpened(ILogger logger, string reason);

    [LoggerMessage(82, LogLevel.Error, "The store cannot be opened. Opening is retried every second, and requests fail until it succeeds: {Reason}")]
    public static partial void TriesAgain(ILogger logger, string reason);

    [LoggerMessage(83, LogLevel.Warning,
        "The live settings cannot be read from the store. The last known values stay in effect until a retry succeeds: {Reason}")]
    public static partial void SettingsUnread(ILogger logger, string reason);

    [LoggerMessage(84, LogLevel.Error, "The setting {Key} of revision {Revision} cannot be used, so {Effect}: {Reason}")]
    public static partial void SettingRefused(ILogger logger, string key, long revision, string effect, string reason);

    [LoggerMessage(85, LogLevel.Error, "A configuration change listener throws an exception, regardless of the settings in the store")]
    public static partial void ListenerFailed(ILogger logger, Exception failure);

    [LoggerMessage(86, LogLevel.Warning, "{Service} lost its leadership and is campaigning again: {Reason}")]
    public static partial void TurnEnded(ILogger logger, string service, string reason);

    [LoggerMessage(87, LogLevel.Warning,
        "{Section}:InMemory is set, which is for tests: the store has one member, and all data is lost when the application stops")]
    public static partial void InMemory(ILogger logger, string section);

    [LoggerMessage(780, LogLevel.Warning, "This member may open its data or join a cluster, but not start a new one, because {Reason}")]
    public static partial void SettingsMissing(ILogger logger, string reason);

    [LoggerMessage(340, LogLevel.Warning, "{Work} is suspended on this replica, because SuspendBackgroundWork is set")]
    public static partial void Suspended(ILogger logger, string work);

    [LoggerMessage(356, LogLevel.Warning, "{Service} threw an exception after its leadership had ended. That does not stop the application")]
    public static partial void FailedAfterLeadership(ILogger logger, string service, Exception failure);

    [LoggerMessage(359, LogLevel.Error, "{Service} has failed and resigned. This replica campaigns again in {Seconds} s")]
    public static partial void LeaderServiceFailed(ILogger logger, string service, double seconds, Exception failure);

    [LoggerMessage(357, LogLevel.Warning, "The live settings are no longer updated, and the last known values stay in effect: {Reason}")]
    public static partial void SettingsEnded(ILogger logger, string reason);

    [LoggerMessage(380, LogLevel.Warning,
        "The options {Options} are invalid, and no valid live settings are known for them. Reading them throws until that is corrected: {Reason}")]
    public static partial void OptionsInvalid(ILogger logger, string options, string reason);

    [LoggerMessage(381, LogLevel.Warning,
        "The key {Key} becomes the setting '{Name}', whose name has an empty part. Check that the prefix '{Prefix}' ends with a slash, and that the "
        + "key has no extra slash")]
    public static partial void SettingNameHasEmptyPart(ILogger logger, string key, string name, string prefix);

    [LoggerMessage(382, LogLevel.Warning,
        "A service that the options {Options} depend on threw {ExceptionType} when it was disposed. The live settings are not affected")]
    public static partial void OptionsDependencyNotDisposed(ILogger logger, string options, string exceptionType);

    [LoggerMessage(755, LogLevel.Warning,
        "The options {Options} have an asynchronous validator, and creating them after a change of the configuration threw {ExceptionType}. Their "
        + "last valid instance stays in use until the next change")]
    public static partial void OptionsKeptAfterReload(ILogger logger, string options, string exceptionType);

    [LoggerMessage(395, LogLevel.Warning,
        "IDistributedCache.{Method} was called synchronously. With a client or UseHttpPort, many such calls starve the thread pool and time out, and "
        + "sessions then appear empty. Use the asynchronous methods, and await Session.LoadAsync before you use a session")]
    public static partial void SynchronousCacheCall(ILogger logger, string method);

    [LoggerMessage(396, LogLevel.Warning, "The data protection keys cannot be loaded at startup, so they are loaded on first use: {Reason}")]
    public static partial void KeyRingNotLoaded(ILogger logger, string reason);

    [LoggerMessage(420, LogLevel.Information, "The node is open: member {Node} of cluster {Cluster}")]
    public static partial void NodeOpened(ILogger logger, NodeId node, string cluster);

    [LoggerMessage(421, LogLevel.Critical, "The node cannot be opened, so the application stops unless it is configured to continue: {Reason}")]
    public static partial void NodeNotOpened(ILogger logger, string reason, Exception? cause);

    [LoggerMessage(422, LogLevel.Error, "The node cannot be opened. Opening is retried every second, and requests fail until it succeeds: {Reason}")]
    public static partial void NodeTriesAgain(ILogger logger, string reason, Exception? cause);

    [LoggerMessage(423, LogLevel.Warning, "A leader job of term {Term} was interrupted, and starts again when this member leads")]
    public static partial void LeaderJobInterrupted(ILogger logger, Term term, Exception failure);

    [LoggerMessage(424, LogLevel.Error, "A leader job of term {Term} failed. If this member still leads, the job runs again in {Seconds} s")]
    public static partial void LeaderJobFailed(ILogger logger, Term term, double seconds, Exception failure);

    [LoggerMessage(425, LogLevel.Warning,
        "This member leads in term {Term}, but SuspendBackgroundWork is set, so the leader jobs run on no replica. To run them, remove the setting "
        + "or transfer the leadership")]
    public static partial void LeaderJobsSuspended(ILogger logger, Term term);

    [LoggerMessage(426, LogLevel.Warning,
        "A leader job is still running {Seconds} s after the shutdown began, so the next leader's job can overlap it. Make the job end sooner when "
        + "its token is canceled")]
    public static partial void LeaderJobOverdue(ILogger logger, double seconds);
}

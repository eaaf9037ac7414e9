using Microsoft.Extensions.Logging;

namespace RaftKv.Audit;

/// <summary>Logs operators' actions in a category of their own. The console, the tool and the etcd API each call it from a single place.</summary>
/// <param name="loggerFactory">The application's loggers.</param>
/// <param name="member">Returns the cluster's name and this member's name, as <c>cluster/member</c>.</param>
internal sealed partial class AuditTrail(ILoggerFactory? loggerFactory, Func<string> member)
{
    public const string LoggerCategory = "RaftKv.Audit";

    private const string MessageTemplate = "{Action} {Result}: user=\"{User}\" account=\"{Account}\" remote={Remote} via={Via} member={Member} "
        + "reason=\"{Reason}\" {Target}";

    private readonly ILogger _logger = GuardedLogger.Create(loggerFactory, LoggerCategory);

    /// <summary>Whether entries with <see cref="AuditEntry.IsKeyWrite"/> are logged.</summary>
    public bool LogsKeyWrites => _logger.IsEnabled(LogLevel.Debug);

    /// <summary>Whether an action's name marks it as a status query. Tools poll those, so they are not recorded.</summary>
    public static bool IsStatusQuery(string? action) => action?.EndsWith("status", StringComparison.OrdinalIgnoreCase) == true;

    /// <summary>Logs an action that has ended.</summary>
    /// <param name="entry">The action.</param>
    /// <param name="result">How it ended.</param>
    /// <param name="reason">An error code. Never pass an exception's message, which may quote a value.</param>
    public void Record(AuditEntry entry, AuditResult result, string reason = "") => Write(
        entry.IsKeyWrite && result != AuditResult.Denied ? Routine : result == AuditResult.Succeeded ? Succeeded : NotSucceeded,
        entry, result, reason);

    /// <summary>Logs an action at the level of key writes, whatever its result.</summary>
    public void RecordAtDebugLevel(AuditEntry entry, AuditResult result, string reason) => Write(Routine, entry, result, reason);

    /// <summary>Logs an action that has thrown an exception.</summary>
    public void Record(AuditEntry entry, Exception failure) => Record(
        entry,
        failure is RaftKvException { Outcome: WriteOutcome.NotApplied } or InvalidRequestException or CompactedException or FutureRevisionException
            ? AuditResult.Failed
            : AuditResult.Unknown,
        failure is RaftKvException storeError ? storeError.Error.ToString() : failure.GetType().Name);

    private void Write(
        Action<ILogger, string, string, string, string, string, string, string, string, string> logMethod, AuditEntry entry, AuditResult result,
        string reason) => logMethod(
            _logger, AuditTargetBuilder.Escape(entry.Action), result.ToString(), AuditTargetBuilder.Escape(entry.User ?? ""),
            AuditTargetBuilder.Escape(entry.OsAccount ?? ""), entry.RemoteAddress, entry.SourceInterface, member(), AuditTargetBuilder.Escape(reason),
            entry.Target.ToString());

    [LoggerMessage(250, LogLevel.Information, MessageTemplate)]
    private static partial void Succeeded(
        ILogger logger, string action, string result, string user, string account, string remote, string via, string member, string reason,
        string target);

    [LoggerMessage(251, LogLevel.Warning, MessageTemplate)]
    private static partial void NotSucceeded(
        ILogger logger, string action, string result, string user, string account, string remote, string via, string member, string reason,
        string target);

    [LoggerMessage(252, LogLevel.Debug, MessageTemplate)]
    private static partial void Routine(
        ILogger logger, string action, string result, string user, string account, string remote, string via, string member, string reason,
        string target);
}

using Microsoft.Extensions.Logging;

namespace RaftKv.WebConsole;

/// <summary>The log messages of the console.</summary>
internal static partial class ConsoleLog
{
    [LoggerMessage(190, LogLevel.Warning, "Anyone who reaches the application can {May} the store through the console at {Pattern}. Call "
        + "RequireAuthorization() on the result of MapRaftKvConsole, or AllowAnonymous() if this is intended")]
    public static partial void Open(ILogger logger, string may, string pattern);
}

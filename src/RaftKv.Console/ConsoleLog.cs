using Microsoft.Extensions.Logging;

namespace RaftKv.WebConsole;

/// <summary>The log messages of the console.</summary>
internal static partial class ConsoleLog
{
    [LoggerMessage(190, LogLevel.Warning, "The console at {Pattern} serves nobody. {Remedy}")]
    public static partial void Closed(ILogger logger, string pattern, string remedy);
}

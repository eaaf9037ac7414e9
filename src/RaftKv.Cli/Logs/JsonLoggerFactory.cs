using Microsoft.Extensions.Logging;
using RaftKv.Cli.Settings;

namespace RaftKv.Cli.Logs;

/// <summary>Opens the log outputs that the flags specify.</summary>
internal static class JsonLoggerFactory
{
    public static JsonLogger Open(FlagValues flags, Surroundings environment)
    {
        string level = flags.GetText("log-level").ToLowerInvariant();
        LogLevel minLevel = level switch
        {
            "debug" => LogLevel.Debug,
            "info" or "" => LogLevel.Information,
            "warn" or "warning" => LogLevel.Warning,
            "error" => LogLevel.Error,
            "panic" or "fatal" or "dpanic" => LogLevel.Critical,
            _ => throw new SettingsException($"unrecognized level: \"{level}\""),
        };
        string format = flags.GetText("log-format");
        if (format is not ("json" or "console" or ""))
            throw new SettingsException($"unknown log format: {format}, supported values json, console");
        string[] outputNames = flags.GetList("log-outputs") is { Length: > 0 } configuredOutputs ? [.. configuredOutputs.Distinct()] : ["default"];
        string[] paths = [.. outputNames.Where(name => FindStandardStream(name, environment) is null)];
        LogRotationSettings? rotation = flags.GetBool("enable-log-rotation")
            ? LogRotationSettings.Parse(flags.GetText("log-rotation-config-json"))
            : null;
        TextWriter[] files = [.. paths.Select(path => OpenFile(path, rotation))];
        return new JsonLogger(
            minLevel, [.. files, .. outputNames.Select(name => FindStandardStream(name, environment)).OfType<TextWriter>().Distinct()],
            environment.Errors)
        {
            UsesConsoleFormat = format == "console",
            OwnedFiles = files,
        };
    }

    private static TextWriter? FindStandardStream(string name, Surroundings environment) => name switch
    {
        "default" or "stderr" or "systemd/journal" => environment.Errors,
        "stdout" => environment.Output,
        _ => null,
    };

    private static RotatingLogFile OpenFile(string path, LogRotationSettings? rotation)
    {
        if (LocalPathValidator.FindErrorUnlessExists("--log-outputs", path) is { } error)
            throw new SettingsException(error);
        try
        {
            return new RotatingLogFile(path, rotation, TimeProvider.System);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"the log cannot be written to {path}: {e.Message}");
        }
    }
}

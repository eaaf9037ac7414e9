using Microsoft.Extensions.Logging;
using RaftKv.Cli.Settings;

namespace RaftKv.Cli.Logs;

/// <summary>Opens the log outputs that the flags specify.</summary>
internal static class LogOutputs
{
    public static JsonLog Open(FlagValues values, Surroundings environment)
    {
        string level = values.Text("log-level").ToLowerInvariant();
        LogLevel minLevel = level switch
        {
            "debug" => LogLevel.Debug,
            "info" or "" => LogLevel.Information,
            "warn" or "warning" => LogLevel.Warning,
            "error" => LogLevel.Error,
            "panic" or "fatal" or "dpanic" => LogLevel.Critical,
            _ => throw new SettingsException($"unrecognized level: \"{level}\""),
        };
        string format = values.Text("log-format");
        if (format is not ("json" or "console" or ""))
            throw new SettingsException($"unknown log format: {format}, supported values json, console");
        string[] names = values.List("log-outputs") is { Length: > 0 } listed ? [.. listed.Distinct()] : ["default"];
        string[] paths = [.. names.Where(name => Stream(name, environment) is null)];
        LogRotation? rotation = values.Switch("enable-log-rotation") ? LogRotation.Read(values.Text("log-rotation-config-json")) : null;
        TextWriter[] files = [.. paths.Select(path => OpenFile(path, rotation))];
        return new JsonLog(
            minLevel, [.. files, .. names.Select(name => Stream(name, environment)).OfType<TextWriter>().Distinct()], environment.Errors)
        {
            IsForConsole = format == "console",
            Files = files,
        };
    }

    private static TextWriter? Stream(string name, Surroundings environment) => name switch
    {
        "default" or "stderr" or "systemd/journal" => environment.Errors,
        "stdout" => environment.Output,
        _ => null,
    };

    private static LogFile OpenFile(string path, LogRotation? rotation)
    {
        if (PathText.FindErrorUnlessExists("--log-outputs", path) is { } error)
            throw new SettingsException(error);
        try
        {
            return new LogFile(path, rotation, TimeProvider.System);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"the log cannot be written to {path}: {e.Message}");
        }
    }
}

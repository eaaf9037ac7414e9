using Microsoft.Extensions.Logging;
using RaftKv.Cli.Settings;

namespace RaftKv.Cli.Logs;

/// <summary>Opens the log outputs that the flags specify.</summary>
internal static class LogOutputs
{
    public static JsonLog Open(FlagValues values, Surroundings around)
    {
        string level = values.Text("log-level").ToLowerInvariant();
        LogLevel least = level switch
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
        string[] paths = [.. names.Where(name => Stream(name, around) is null)];
        LogRotation? rotation = values.Switch("enable-log-rotation") ? LogRotation.Read(values.Text("log-rotation-config-json")) : null;
        TextWriter[] files = [.. paths.Select(path => OpenFile(path, rotation))];
        return new JsonLog(least, [.. files, .. names.Select(name => Stream(name, around)).OfType<TextWriter>().Distinct()], around.Errors)
        {
            IsForConsole = format == "console",
            Files = files,
        };
    }

    private static TextWriter? Stream(string name, Surroundings around) => name switch
    {
        "default" or "stderr" or "systemd/journal" => around.Errors,
        "stdout" => around.Output,
        _ => null,
    };

    private static LogFile OpenFile(string path, LogRotation? rotation)
    {
        if (PathText.MistakeUnlessPresent("--log-outputs", path) is { } mistake)
            throw new SettingsException(mistake);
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

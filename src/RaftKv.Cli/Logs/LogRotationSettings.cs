using System.Text.Json;
using RaftKv.Cli.Settings;

namespace RaftKv.Cli.Logs;

/// <summary>The settings for log rotation.</summary>
/// <param name="FileBytesMax">The maximum size of a file.</param>
/// <param name="AgeDaysMax">How many days a rotated file is kept, or 0 for no limit.</param>
/// <param name="RotatedFilesMax">How many rotated files are kept, or 0 for no limit.</param>
/// <param name="UsesLocalTime">Whether file names use local time instead of UTC.</param>
/// <param name="CompressesRotatedFiles">Whether rotated files are compressed with gzip.</param>
internal sealed record LogRotationSettings(long FileBytesMax, int AgeDaysMax, int RotatedFilesMax, bool UsesLocalTime, bool CompressesRotatedFiles)
{
    private const int FileMebibytesMaxDefault = 100;

    /// <exception cref="SettingsException">The JSON is not a valid etcd rotation configuration.</exception>
    public static LogRotationSettings Parse(string json)
    {
        try
        {
            using JsonDocument document = JsonDocument.Parse(json);
            Dictionary<string, JsonElement> settings = new(StringComparer.OrdinalIgnoreCase);
            foreach (JsonProperty setting in document.RootElement.EnumerateObject().Where(setting => setting.Value.ValueKind != JsonValueKind.Null))
                settings[setting.Name] = setting.Value;
            int GetNumber(string name) => settings.TryGetValue(name, out JsonElement value) ? Math.Max(0, value.GetInt32()) : 0;
            bool GetBool(string name) => settings.TryGetValue(name, out JsonElement value) && value.GetBoolean();
            long mebibytes = GetNumber("maxsize") is > 0 and var size ? size : FileMebibytesMaxDefault;
            return new LogRotationSettings(mebibytes << 20, GetNumber("maxage"), GetNumber("maxbackups"), GetBool("localtime"), GetBool("compress"));
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException or FormatException)
        {
            throw new SettingsException($"invalid log rotation config {json}: {e.Message} Write it as {{\"maxsize\": 100, \"maxbackups\": 3}}");
        }
    }
}

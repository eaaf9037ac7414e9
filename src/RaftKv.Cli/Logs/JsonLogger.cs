using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Microsoft.Extensions.Logging;

namespace RaftKv.Cli.Logs;

/// <summary>Writes the log in etcd's formats: one JSON object per line, or tab-separated fields for the console.</summary>
internal sealed class JsonLogger(LogLevel minLevel, IReadOnlyList<TextWriter> outputs, TextWriter errorOutput) : IDisposable
{
    // Relaxed escaping keeps the log readable. It is never embedded in HTML.
    private static readonly JsonWriterOptions WriterOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly Lock _lock = new();
    private readonly HashSet<TextWriter> _failingOutputs = [];

    /// <summary>Whether to use the console format.</summary>
    public bool UsesConsoleFormat { get; init; }

    /// <summary>The outputs that are closed with the log.</summary>
    public IReadOnlyList<TextWriter> OwnedFiles { get; init; } = [];

    /// <summary>Converts the node IDs in messages to etcd member IDs.</summary>
    public MemberIdRewriter MemberIdRewriter { get; } = new();

    public bool IsEnabled(LogLevel level) => level >= minLevel && level != LogLevel.None;

    public void Info(string message, params ReadOnlySpan<(string Name, object? Value)> fields) =>
        Write(LogLevel.Information, "raftkv", message, fields);

    public void Warn(string message, params ReadOnlySpan<(string Name, object? Value)> fields) =>
        Write(LogLevel.Warning, "raftkv", message, fields);

    public void Fatal(string message, params ReadOnlySpan<(string Name, object? Value)> fields) =>
        Write(LogLevel.Critical, "raftkv", message, fields);

    /// <summary>Logs why the process exits. The level is raised if necessary, so that the reason is never filtered out.</summary>
    public void LogExitReason(LogLevel level, string message, params ReadOnlySpan<(string Name, object? Value)> fields) =>
        Write(level > minLevel ? level : minLevel, "raftkv", message, fields);

    public void Write(
        LogLevel level, string caller, string message, ReadOnlySpan<(string Name, object? Value)> fields, DateTimeOffset? time = null)
    {
        if (!IsEnabled(level))
            return;
        string timestamp = (time ?? TimeProvider.System.GetUtcNow()).ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'", CultureInfo.InvariantCulture);
        // Do not rewrite audit messages: a key in them must be logged unchanged, even if it contains a node ID.
        Func<string, string> rewriteMemberIds = caller == Audit.AuditTrail.LoggerCategory ? static text => text : MemberIdRewriter.Rewrite;
        message = rewriteMemberIds(message);
        // The console format writes the message without quotes, but still escapes control characters.
        string line = UsesConsoleFormat
            ? $"{timestamp}\t{NameOf(level)}\t{caller}\t{JsonEncodedText.Encode(message, WriterOptions.Encoder)}"
                + (fields.IsEmpty ? "" : "\t" + FormatJson(fields, rewriteMemberIds))
            : FormatJson([("level", NameOf(level)), ("ts", timestamp), ("caller", caller), ("msg", message), .. fields], rewriteMemberIds);
        ForEachOutput(output => output.WriteLine(line));
    }

    public void Dispose()
    {
        ForEachOutput(output => (OwnedFiles.Contains(output) ? output.Dispose : (Action)output.Flush)());
        lock (_lock)
            outputs = [.. outputs.Except(OwnedFiles)];
    }

    private static string FormatJson(ReadOnlySpan<(string Name, object? Value)> fields, Func<string, string> rewriteMemberIds)
    {
        using MemoryStream buffer = new();
        using (Utf8JsonWriter json = new(buffer, WriterOptions))
        {
            json.WriteStartObject();
            foreach ((string name, object? value) in fields)
                WriteField(json, name, value, rewriteMemberIds);
            json.WriteEndObject();
        }
        return Encoding.UTF8.GetString(buffer.GetBuffer().AsSpan(0, (int)buffer.Length));
    }

    // A write error drops the line but never stops the member. With a full disk, the member must keep serving so that space can be freed.
    private void ForEachOutput(Action<TextWriter> write)
    {
        lock (_lock)
        {
            foreach (TextWriter output in outputs)
            {
                if (WriteOrGetError(write, output) is not { } failure)
                    _failingOutputs.Remove(output);
                else if (_failingOutputs.Add(output))
                    WriteOrGetError(other => other.WriteLine($"the log cannot be written, so lines are being dropped: {failure}"), errorOutput);
            }
        }
    }

    // Returns the error message, or null on success.
    private static string? WriteOrGetError(Action<TextWriter> write, TextWriter output)
    {
        try
        {
            write(output);
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }

    private static void WriteField(Utf8JsonWriter json, string name, object? value, Func<string, string> rewriteMemberIds)
    {
        json.WritePropertyName(name);
        switch (value)
        {
            case null:
                json.WriteNullValue();
                break;
            case bool flag:
                json.WriteBooleanValue(flag);
                break;
            case int or long or short:
                json.WriteNumberValue(Convert.ToInt64(value, CultureInfo.InvariantCulture));
                break;
            case IEnumerable<string> list:
                json.WriteStartArray();
                foreach (string item in list)
                    json.WriteStringValue(item);
                json.WriteEndArray();
                break;
            default:
                json.WriteStringValue(rewriteMemberIds(Convert.ToString(value, CultureInfo.InvariantCulture) ?? ""));
                break;
        }
    }

    private static string NameOf(LogLevel level) => level switch
    {
        LogLevel.Trace or LogLevel.Debug => "debug",
        LogLevel.Information => "info",
        LogLevel.Warning => "warn",
        LogLevel.Error => "error",
        _ => "fatal",
    };
}

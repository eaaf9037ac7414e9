using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Microsoft.Extensions.Logging;

namespace RaftKv.Cli.Logs;

/// <summary>Writes one JSON object a line, with the fields by which tools read etcd's log.</summary>
internal sealed class JsonLog(LogLevel least, IReadOnlyList<TextWriter> outputs, TextWriter errors) : ILoggerProvider
{
    // People read it too; nobody puts it into a web page.
    private static readonly JsonWriterOptions Plain = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly Lock _lock = new();
    private readonly HashSet<TextWriter> _failing = [];

    public ILogger CreateLogger(string categoryName) => new JsonLogger(this, categoryName);

    public bool IsEnabled(LogLevel level) => level >= least && level != LogLevel.None;

    public void Info(string message, params ReadOnlySpan<(string Name, object? Value)> fields) =>
        Write(LogLevel.Information, "raftkv", message, null, fields);

    public void Warn(string message, params ReadOnlySpan<(string Name, object? Value)> fields) =>
        Write(LogLevel.Warning, "raftkv", message, null, fields);

    public void Fatal(string message, params ReadOnlySpan<(string Name, object? Value)> fields) =>
        Write(LogLevel.Critical, "raftkv", message, null, fields);

    public void Write(
        LogLevel level, string caller, string message, Exception? exception, ReadOnlySpan<(string Name, object? Value)> fields)
    {
        if (!IsEnabled(level))
            return;
        using MemoryStream buffer = new();
        using (Utf8JsonWriter json = new(buffer, Plain))
        {
            json.WriteStartObject();
            json.WriteString("level", NameOf(level));
            json.WriteString("ts", TimeProvider.System.GetUtcNow().ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'", CultureInfo.InvariantCulture));
            json.WriteString("caller", caller);
            json.WriteString("msg", message);
            foreach ((string name, object? value) in fields)
                WriteField(json, name, value);
            if (exception is not null)
                json.WriteString("error", exception.ToString());
            json.WriteEndObject();
        }
        string line = Encoding.UTF8.GetString(buffer.GetBuffer().AsSpan(0, (int)buffer.Length));
        ToEach(output => output.WriteLine(line));
    }

    public void Dispose() => ToEach(static output => output.Flush());

    // A full disk costs lines of the log, never the member: it has to serve on, so that room can be made.
    private void ToEach(Action<TextWriter> write)
    {
        lock (_lock)
        {
            foreach (TextWriter output in outputs)
            {
                if (Try(write, output) is not { } failure)
                    _failing.Remove(output);
                else if (_failing.Add(output))
                    Try(other => other.WriteLine($"the log cannot be written, and loses lines until it can: {failure}"), errors);
            }
        }
    }

    // Why it failed, or null.
    private static string? Try(Action<TextWriter> write, TextWriter output)
    {
        try
        {
            write(output);
            return null;
        }
        catch (IOException e)
        {
            return e.Message;
        }
    }

    private static void WriteField(Utf8JsonWriter json, string name, object? value)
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
                json.WriteStringValue(Convert.ToString(value, CultureInfo.InvariantCulture));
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

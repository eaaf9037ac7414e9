using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace RaftKv.Cli.Tools;

/// <summary>The output of a command: results as text or JSON, and progress if the error stream is a terminal.</summary>
internal sealed class CommandOutputWriter(TextWriter output, TextWriter errors)
{
    private const int HundredPercent = 100;

    private static readonly JsonSerializerOptions JsonOptions = new()
    {
        Encoder = System.Text.Encodings.Web.JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    // Progress overwrites its own line, which works only on a terminal.
    private readonly bool _isStderrTerminal = ReferenceEquals(errors, StandardStreams.Errors) && !Console.IsErrorRedirected;
    private long _lastProgressPercent = -1;
    private string? _lastWaitReason;

    /// <summary>Creates the option that selects the output format.</summary>
    public static Option<string> CreateFormatOption()
    {
        Option<string> format = new("--write-out", "-w", "-o")
        {
            Description = "the output format: simple or json", DefaultValueFactory = _ => "simple",
        };
        format.AcceptOnlyFromAmong("simple", "json");
        return format;
    }

    /// <summary>Whether the output is a terminal, which can be redrawn.</summary>
    public bool IsTerminal { get; } = ReferenceEquals(output, StandardStreams.Output) && !Console.IsOutputRedirected;

    /// <summary>Returns a writer that reports results on the error stream, so that they do not mix with a command's data.</summary>
    public CommandOutputWriter ToErrorStream() => new(errors, errors);

    /// <summary>Returns a writer for a command that runs until nobody reads its output.</summary>
    public CommandOutputWriter ThatFailsOnClosedPipe() =>
        ReferenceEquals(output, StandardStreams.Output) ? new(StandardStreams.OpenOutputThatFailsOnClosedPipe(), errors) : this;

    /// <summary>Writes a result, either as one line per field or as one JSON object.</summary>
    public void Write(string format, JsonObject result)
    {
        if (format == "json")
        {
            output.WriteLine(FormatJson(result));
            return;
        }
        foreach ((string name, JsonNode? value) in result)
            WriteFieldLines(name, value);
    }

    /// <summary>Reports a result, either as a JSON object or as the given lines of text.</summary>
    public void WriteJsonOrLines(string format, JsonObject result, params IEnumerable<string> lines)
    {
        foreach (string line in format == "json" ? [FormatJson(result)] : lines)
            WriteEscapedLine(line);
    }

    /// <summary>Formats one value as JSON in ASCII, which survives shells that decode a program's output with a code page.</summary>
    public static string FormatJson(JsonNode value)
    {
        // The default encoder writes ASCII too, but makes values that are JSON unreadable by writing each quote as \u0022.
        string json = value.ToJsonString(JsonOptions);
        if (Ascii.IsValid(json))
            return json;
        StringBuilder ascii = new(2 * json.Length);
        foreach (char character in json)
        {
            if (char.IsAscii(character))
                ascii.Append(character);
            else
                ascii.Append(CultureInfo.InvariantCulture, $"\\u{(int)character:X4}");
        }
        return ascii.ToString();
    }

    /// <summary>Reports the directories that were written.</summary>
    public void ReportWrittenDirectories(string format, string verb, IReadOnlyList<string> directories, long? revision, string? note = null)
    {
        JsonObject result = new() { ["directories"] = new JsonArray([.. directories.Select(directory => JsonValue.Create(directory))]) };
        if (revision is not null)
            result["revision"] = revision;
        if (note is not null)
            result["note"] = note;
        IEnumerable<string> lines = directories.Select(directory => $"{verb} {directory}{(revision is null ? "" : $", revision {revision}")}");
        WriteJsonOrLines(format, result, note is null ? lines : lines.Append(note));
    }

    /// <summary>Writes a line with control characters escaped.</summary>
    public void WriteEscapedLine(string line) => output.WriteLine(TerminalEscaper.Escape(line, keepsLineBreaks: true));

    /// <summary>Writes data unchanged, for a pipe or a file.</summary>
    public void WriteRawLine(string data) => output.WriteLine(data);

    /// <summary>Writes the program's own text unchanged: JSON, or a command for the terminal.</summary>
    public void Write(string text) => output.Write(text);

    /// <summary>Writes a table with a header. Empty columns are omitted unless <c>showsEmptyColumns</c> is set.</summary>
    public void WriteTable(IReadOnlyList<JsonObject> rows, string[] columns, bool showsEmptyColumns = false)
    {
        static string FormatCell(JsonObject row, string name) => TerminalEscaper.Escape($"{row[name]}");
        string[] visibleColumns = [.. columns.Where(name => showsEmptyColumns || rows.Any(row => $"{row[name]}".Length > 0))];
        int[] widths = [.. visibleColumns.Select(name => rows.Select(row => FormatCell(row, name).Length).Append(name.Length).Max())];
        string FormatLine(Func<string, string> getCell) =>
            string.Join("  ", visibleColumns.Select((name, index) => getCell(name).PadRight(widths[index]))).TrimEnd();
        output.WriteLine(FormatLine(name => name));
        foreach (JsonObject row in rows)
            output.WriteLine(FormatLine(name => FormatCell(row, name)));
    }

    /// <summary>Creates the <c>--yes</c> option, with which scripts skip <see cref="RequireConfirmation"/>.</summary>
    public static Option<bool> CreateYesOption() => new("--yes", "-y") { Description = "do not ask for confirmation" };

    /// <summary>Prompts the user for confirmation. Returns false if there is no interactive terminal.</summary>
    public bool PromptForConfirmation(string warning)
    {
        if (!_isStderrTerminal || Console.IsInputRedirected)
            return false;
        errors.Write($"{TerminalEscaper.Escape(warning, keepsLineBreaks: true)}\nContinue? [y/N] ");
        return Console.ReadLine()?.Trim() is "y" or "Y" or "yes";
    }

    /// <summary>Aborts a destructive command, unless <c>--yes</c> was given or the user confirms.</summary>
    public void RequireConfirmation(bool confirmed, string warning)
    {
        if (!confirmed && !PromptForConfirmation(warning))
            throw new IOException($"{warning} Add --yes to continue; nothing was changed.");
    }

    /// <summary>Shows on a terminal what the command is waiting for, whenever the reason changes.</summary>
    public void ShowWaitReason(string reason)
    {
        if (_isStderrTerminal && reason != _lastWaitReason)
            errors.WriteLine($"waiting: {TerminalEscaper.Escape(_lastWaitReason = reason)}");
    }

    /// <summary>Writes a line to the error stream, below any unfinished line of progress.</summary>
    public void WriteErrorLine(string line) =>
        errors.WriteLine($"{(_lastProgressPercent is >= 0 and < HundredPercent ? "\n" : "")}{TerminalEscaper.Escape(line)}");

    /// <summary>Shows progress on a terminal.</summary>
    public void ShowProgress(string label, long done, long total)
    {
        long percent = total <= 0 ? HundredPercent : done * HundredPercent / total;
        if (!_isStderrTerminal || percent == _lastProgressPercent)
            return;
        _lastProgressPercent = percent;
        errors.Write(string.Create(CultureInfo.InvariantCulture, $"\r{label}: {percent} %{(done >= total ? "\n" : "")}"));
    }

    private void WriteFieldLines(string name, JsonNode? value)
    {
        if (value is not JsonArray list)
        {
            WriteEscapedLine($"{name}: {value}");
            return;
        }
        output.WriteLine($"{name}:{(list.Count == 0 ? " none" : "")}");
        foreach (JsonNode? item in list)
            WriteEscapedLine($"  {(item is JsonObject entry ? string.Join(", ", entry.Select(part => $"{part.Key} {part.Value}")) : item)}");
    }
}

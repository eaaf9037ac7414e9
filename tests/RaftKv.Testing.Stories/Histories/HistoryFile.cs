using System.Globalization;

namespace RaftKv.Testing.Histories;

/// <summary>
/// Reads and writes histories as text. The first line is <c>raftkv-history 1</c>, followed by one line per event. <c>#</c> begins a comment.
/// </summary>
/// <remarks>
/// Each line has the time in microseconds, the actor, and the keyword of a <see cref="HistoryEvent"/> class: <c>call</c>, <c>ok</c>, <c>failed</c>,
/// <c>unknown</c>, <c>misled</c>, <c>watch</c>, <c>batch</c>, <c>compacted</c> or <c>state</c>.
/// </remarks>
internal static class HistoryFile
{
    /// <summary>The first line.</summary>
    public const string Header = "raftkv-history 1";

    /// <summary>Writes a history.</summary>
    public static void Write(History history, TextWriter writer)
    {
        ArgumentNullException.ThrowIfNull(history);
        ArgumentNullException.ThrowIfNull(writer);
        writer.Write($"{Header}\n");
        foreach (HistoryEvent historyEvent in history.Events)
            writer.Write($"{historyEvent}\n");
    }

    /// <summary>Reads a history.</summary>
    /// <exception cref="FormatException">The text is not a valid history. The message includes the line.</exception>
    public static History Read(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        History history = new();
        string[] lines = text.Split('\n');
        int headerLineIndex = Array.FindIndex(lines, line => !IsBlankOrComment(line));
        if (headerLineIndex < 0 || lines[headerLineIndex].Trim() != Header)
            throw new FormatException($"A history file must begin with the line '{Header}'.");
        for (int i = headerLineIndex + 1; i < lines.Length; i++)
        {
            if (IsBlankOrComment(lines[i]))
                continue;
            try
            {
                history.Add(ParseEvent(lines[i].Trim()));
            }
            catch (Exception e) when (e is FormatException or OverflowException)
            {
                throw new FormatException($"Line {i + 1}: {e.Message}", e);
            }
        }
        return history;
    }

    private static bool IsBlankOrComment(string line) => line.AsSpan().Trim() is [] or ['#', ..];

    private static HistoryEvent ParseEvent(string line)
    {
        string[] parts = line.Split(' ', 4, StringSplitOptions.RemoveEmptyEntries);
        if (parts.Length < 3 || !long.TryParse(parts[0], CultureInfo.InvariantCulture, out long timestamp))
            throw new FormatException($"'{line}' is not a valid event. Expected a time, an actor and a description.");
        string argumentText = parts.Length == 4 ? parts[3] : "";
        string[] words = argumentText.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return (parts[2], words) switch
        {
            ("call", _) => new CallStarted(timestamp, parts[1], StoreCall.Parse(argumentText)),
            ("ok", _) => new CallAnswered(timestamp, parts[1], StoreAnswer.Parse(argumentText)),
            ("failed", []) => new CallFailed(timestamp, parts[1], mayHaveHappened: false),
            ("unknown", []) => new CallFailed(timestamp, parts[1], mayHaveHappened: true),
            ("misled", []) => new CallMisled(timestamp, parts[1]),
            ("watch", [var fromRevision]) => new WatchStarted(timestamp, parts[1], ParseNumber(fromRevision)),
            ("batch", [var throughRevision, ..]) => new WatchDelivered(
                timestamp, parts[1], ParseNumber(throughRevision), [.. words[1..].Select(HistoryChange.Parse)]),
            ("compacted", [var revision]) => new WatchRefused(timestamp, parts[1], ParseNumber(revision)),
            ("state", [var revision, var hash, var pairs]) =>
                new MemberState(timestamp, parts[1], ParseNumber(revision), ParseHash(hash), StoreAnswer.Pairs(pairs)),
            _ => throw new FormatException($"'{parts[2]}' with {words.Length} words is not a valid history event."),
        };
    }

    private static uint ParseHash(string text) => uint.Parse(text, NumberStyles.HexNumber, CultureInfo.InvariantCulture);

    private static long ParseNumber(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}

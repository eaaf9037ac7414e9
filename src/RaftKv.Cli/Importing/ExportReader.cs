using System.Text;
using System.Text.Json;

namespace RaftKv.Cli.Importing;

/// <summary>Reads <c>{"keys":[...]}</c> one entry at a time. Every mistake is an <see cref="InvalidDataException"/>.</summary>
internal sealed class ExportReader(Stream source) : IDisposable
{
    private const string ExpectedForm = "Import what raftkv list --values -o json writes: {\"keys\":[{\"key\":\"...\",\"value\":\"...\"}]}.";

    // Room for the largest value with each of its bytes written as \u0000.
    private const int BufferBytesMax = 8 * StoreOptionLimits.RequestBytesMax;
    private const int CauseLengthMax = 200;
    private const int CharsPerRead = 16 * 1024;

    // A byte order mark selects the encoding. PowerShell's redirection writes UTF-16.
    private readonly StreamReader _text = new(source, Encoding.UTF8, detectEncodingFromByteOrderMarks: true, CharsPerRead, leaveOpen: true);
    private readonly Encoder _encoder = Encoding.UTF8.GetEncoder();
    private readonly char[] _chars = new char[CharsPerRead];

    // The text that is not parsed yet, in UTF-8, is from _start to _end.
    private byte[] _buffer = new byte[8 * CharsPerRead];
    private int _start;
    private int _end;
    private bool _isSourceAtEnd;
    private long _line = 1;
    private JsonReaderState _state = new(new JsonReaderOptions { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip });
    private long _entryCount;

    // Returns false if the reader needs more text.
    private delegate bool ParseStep(ref Utf8JsonReader reader);

    /// <summary>Returns the next entry, or null after the last one.</summary>
    public ExportEntry? ReadNext()
    {
        try
        {
            if (_entryCount == 0)
                ReadBeginning();
            JsonElement? json = null;
            Parse((ref reader) => reader.Read() && (reader.TokenType == JsonTokenType.EndArray || JsonElement.TryParseValue(ref reader, out json)));
            if (json is not null)
                return ExportEntry.Parse(json.Value, ++_entryCount);
            Expect(JsonTokenType.EndObject);
            // The reader throws if anything but white space follows.
            Parse(static (ref reader) => !reader.Read() && reader.IsFinalBlock);
            return null;
        }
        catch (JsonException mistake)
        {
            string place = $"line {mistake.LineNumber + 1}, byte {mistake.BytePositionInLine + 1}, after {_entryCount} entries";
            // The parser's message ends with its own count of lines, from 0, and may quote all the text that follows the mistake.
            string cause = mistake.Message.Split(" LineNumber:")[0] is { Length: <= CauseLengthMax } text ? $" {text}" : "";
            throw new InvalidDataException($"The input is not valid JSON, or was cut off, at {place}.{cause} {ExpectedForm}", mistake);
        }
    }

    public void Dispose() => _text.Dispose();

    private void ReadBeginning()
    {
        ReadMoreText();
        if (_isSourceAtEnd && _buffer.AsSpan(0, _end).Trim(" \t\r\n"u8).IsEmpty)
            throw new InvalidDataException("The input is empty, so the export has probably failed.");
        Expect(JsonTokenType.StartObject);
        Expect(JsonTokenType.PropertyName);
        Expect(JsonTokenType.StartArray);
    }

    private void Expect(JsonTokenType type) => Parse((ref reader) => reader.Read()
        && (reader.TokenType == type && (type != JsonTokenType.PropertyName || reader.ValueTextEquals("keys"u8))
            ? true
            : throw new InvalidDataException($"The input is not an object with only the array \"keys\". {ExpectedForm}")));

    private void Parse(ParseStep step)
    {
        for (; ; ReadMoreText())
        {
            Utf8JsonReader reader = new(_buffer.AsSpan(_start.._end), _isSourceAtEnd, _state);
            if (step(ref reader))
            {
                (_start, _state) = (_start + (int)reader.BytesConsumed, reader.CurrentState);
                return;
            }
            if (_isSourceAtEnd)
                throw new InvalidDataException($"The input is not valid JSON: it ends after {_entryCount} entries. {ExpectedForm}");
        }
    }

    // The buffer is filled, and doubles when it is half full, so that a large entry is parsed only a few times.
    private void ReadMoreText()
    {
        Span<byte> unparsed = _buffer.AsSpan(_start.._end);
        if (unparsed.Length > _buffer.Length / 2)
        {
            _buffer = _buffer.Length <= BufferBytesMax
                ? new byte[2 * _buffer.Length]
                : throw new InvalidDataException($"Entry {_entryCount + 1} is larger than any store accepts, or lacks a closing quote.");
        }
        unparsed.CopyTo(_buffer);
        (_start, _end) = (0, unparsed.Length);
        while (!_isSourceAtEnd && _buffer.Length - _end >= Encoding.UTF8.GetMaxByteCount(CharsPerRead))
        {
            ReadOnlySpan<char> chars = _chars.AsSpan(0, _text.Read(_chars));
            _isSourceAtEnd = chars.IsEmpty;
            // The decoder has put this character in the place of invalid bytes. An export has it only as an escape.
            if (chars.IndexOf('\uFFFD') is >= 0 and var index)
            {
                throw new InvalidDataException(
                    $"Line {_line + chars[..index].Count('\n')} is not UTF-8, or contains the replacement character. Save the file as UTF-8, and "
                    + "write that character as \\uFFFD.");
            }
            _line += chars.Count('\n');
            _end += _encoder.GetBytes(chars, _buffer.AsSpan(_end), flush: _isSourceAtEnd);
        }
    }
}

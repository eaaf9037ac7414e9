using System.Text;
using System.Text.Json;

namespace RaftKv.Cli.Importing;

/// <summary>Reads the tokens and values of JSON text that may not fit in memory. Every mistake is an <see cref="InvalidDataException"/>.</summary>
/// <param name="source">One or more JSON values.</param>
/// <param name="describeContext">Returns the text that follows the position in an error.</param>
internal sealed class JsonStreamReader(Stream source, Func<string> describeContext)
{
    // Room for the largest value with each of its bytes written as \u0000.
    private const int BufferBytesMax = 8 * StoreOptionLimits.RequestBytesMax;
    private const int BytesPerRead = 16 * 1024;

    // A byte order mark selects the encoding. PowerShell's redirection writes UTF-16. StreamReader would replace invalid bytes in silence.
    private static readonly Encoding[] StrictEncodings =
    [
        new UTF8Encoding(true, true), new UTF32Encoding(false, true, true), new UnicodeEncoding(false, true, true),
        new UnicodeEncoding(true, true, true),
    ];

    private readonly byte[] _sourceBytes = new byte[BytesPerRead];
    private readonly char[] _chars = new char[2 * BytesPerRead];
    private Encoding? _encoding;
    private Decoder? _decoder;

    // The text that is not parsed yet, in UTF-8, is from _start to _end.
    private byte[] _buffer = new byte[16 * BytesPerRead];
    private int _start;
    private int _end;
    private bool _isSourceAtEnd;
    private long _line = 1;

    private JsonReaderState _state =
        new(new JsonReaderOptions { AllowTrailingCommas = true, AllowMultipleValues = true, CommentHandling = JsonCommentHandling.Skip });

    // Returns false if the reader needs more text.
    private delegate bool ParseStep(ref Utf8JsonReader reader);

    /// <summary>Returns the type of the next token without consuming it, or <see cref="JsonTokenType.None"/> at the end.</summary>
    /// <param name="fieldName">The name of the next field, if the token is that name or begins its object.</param>
    public JsonTokenType Peek(out string? fieldName)
    {
        (JsonTokenType type, string? name) = (JsonTokenType.None, null);
        Parse(consumes: false, (ref reader) =>
        {
            type = reader.Read() ? reader.TokenType : JsonTokenType.None;
            if (type == JsonTokenType.None || (type == JsonTokenType.StartObject && !reader.Read()))
                return reader.IsFinalBlock;
            name = reader.TokenType == JsonTokenType.PropertyName ? reader.GetString() : null;
            return true;
        });
        fieldName = name;
        return type;
    }

    public void SkipToken() => Parse(consumes: true, static (ref reader) => reader.Read());

    public JsonElement ReadValue()
    {
        JsonElement? value = null;
        Parse(consumes: true, (ref reader) => reader.Read() && JsonElement.TryParseValue(ref reader, out value));
        return value!.Value;
    }

    // The parser's exceptions quote the input, which may be a password. So neither they nor their messages are passed on.
    private void Parse(bool consumes, ParseStep step)
    {
        try
        {
            for (; ; ReadMoreText())
            {
                Utf8JsonReader reader = new(_buffer.AsSpan(_start.._end), _isSourceAtEnd, _state);
                if (step(ref reader))
                {
                    if (consumes)
                        (_start, _state) = (_start + (int)reader.BytesConsumed, reader.CurrentState);
                    return;
                }
                if (_isSourceAtEnd)
                    throw new InvalidDataException($"The input is not valid JSON: it ends {describeContext()}");
            }
        }
        catch (JsonException mistake)
        {
            string place = $"line {mistake.LineNumber + 1}, byte {mistake.BytePositionInLine + 1}";
            throw new InvalidDataException($"The input is not valid JSON, or was cut off, at {place}, {describeContext()}");
        }
        catch (InvalidOperationException)
        {
            throw new InvalidDataException($"A field's name has an escape that is half of a surrogate pair, {describeContext()}");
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
                : throw new InvalidDataException($"An entry is larger than any store accepts, or lacks a closing quote, {describeContext()}");
        }
        unparsed.CopyTo(_buffer);
        (_start, _end) = (0, unparsed.Length);
        while (!_isSourceAtEnd && _buffer.Length - _end >= Encoding.UTF8.GetMaxByteCount(_chars.Length))
            _end += Encoding.UTF8.GetBytes(DecodeNextBytes(), _buffer.AsSpan(_end));
    }

    private ReadOnlySpan<char> DecodeNextBytes()
    {
        ReadOnlySpan<byte> bytes = _sourceBytes.AsSpan(0, source.ReadAtLeast(_sourceBytes, BytesPerRead, throwOnEndOfStream: false));
        _isSourceAtEnd = bytes.Length < BytesPerRead;
        if (_encoding is null)
        {
            Encoding? marked = Array.Find(StrictEncodings, encoding => _sourceBytes.AsSpan().StartsWith(encoding.Preamble));
            bytes = bytes[Math.Min(bytes.Length, marked?.Preamble.Length ?? 0)..];
            _encoding = marked ?? StrictEncodings[0];
        }
        try
        {
            ReadOnlySpan<char> chars = _chars.AsSpan(0, (_decoder ??= _encoding.GetDecoder()).GetChars(bytes, _chars, flush: _isSourceAtEnd));
            _line += chars.Count('\n');
            return chars;
        }
        catch (DecoderFallbackException invalid)
        {
            long line = _line + Encoding.GetEncoding(_encoding.CodePage).GetString(bytes[..Math.Clamp(invalid.Index, 0, bytes.Length)]).Count('\n');
            throw new InvalidDataException($"Line {line} is not {_encoding.WebName.ToUpperInvariant()}. Save the file as UTF-8.");
        }
    }
}

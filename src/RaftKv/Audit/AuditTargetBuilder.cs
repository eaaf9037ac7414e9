using System.Buffers;
using System.Buffers.Text;
using System.Globalization;
using System.Text;
using System.Text.Json;

namespace RaftKv.Audit;

/// <summary>Describes what a request is about, as pairs such as <c>key="a" revision=7</c>.</summary>
/// <remarks>
/// It is built from the fields of any request, so a new action needs no code here. Numbers and Booleans are always included. Text is included only if
/// its field is known to hold a name, so that a new field cannot leak a value or a password.
/// </remarks>
internal sealed class AuditTargetBuilder
{
    private const int FieldValueBytesMax = 1024;
    private const int TotalLengthMax = 16 * 1024;

    private static readonly HashSet<string> StoreKeyFieldNames = ["key", "end", "range_end", "key_prefix", "prefix"];

    private static readonly HashSet<string> LoggableTextFields =
        [.. StoreKeyFieldNames, "name", "user", "role", "queue", "id", "object", "position", "address", "peerURLs", "version", "state", "command"];

    // The fields of the entry itself. A request's field of the same name gets a prefix, so that it is not mistaken for the caller's.
    private static readonly HashSet<string> ReservedFieldNames = ["user", "account", "remote", "via", "member", "reason"];

    private readonly StringBuilder _fieldsText = new();
    private bool _isTruncated;

    /// <summary>Escapes text from a user, so that it cannot end its quotes or its line, or control a terminal.</summary>
    public static string Escape(string text) => Escape(Encoding.UTF8.GetBytes(text));

    /// <summary>Adds a number, a Boolean or the name of a constant.</summary>
    public void AddLiteral(string fieldPath, string literal)
    {
        _isTruncated |= _fieldsText.Length > TotalLengthMax;
        if (!_isTruncated)
        {
            _fieldsText.Append(_fieldsText.Length == 0 ? "" : " ").Append(ReservedFieldNames.Contains(fieldPath) ? "target." : "").Append(fieldPath)
                .Append('=')
                .Append(literal);
        }
    }

    /// <summary>Adds text or bytes from a user, if the last part of the path is a field that holds a name.</summary>
    public void AddTextIfLoggable(string fieldPath, ReadOnlySpan<byte> text)
    {
        if (!text.IsEmpty && LoggableTextFields.Contains(LastPathSegment(fieldPath)))
            AddLiteral(fieldPath, $"\"{Escape(text)}\"");
    }

    /// <summary>Adds the fields of a request in JSON, whose keys are in base64 or base64url. Fields with a default value are omitted.</summary>
    public void AddJson(JsonElement json, string fieldPath = "")
    {
        switch (json.ValueKind)
        {
            case JsonValueKind.Object:
                foreach (JsonProperty field in json.EnumerateObject().Where(static field => field.Name.All(char.IsAsciiLetterOrDigit)))
                    AddJson(field.Value, fieldPath.Length == 0 ? field.Name : $"{fieldPath}.{field.Name}");
                break;
            case JsonValueKind.Array:
                foreach (JsonElement item in json.EnumerateArray())
                    AddJson(item, fieldPath);
                break;
            case JsonValueKind.String when LoggableTextFields.Contains(LastPathSegment(fieldPath)):
                AddTextOrBase64Key(fieldPath, json.GetString()!);
                break;
            case JsonValueKind.Number or JsonValueKind.True when fieldPath.Length > 0 && json.GetRawText() is not "0" and var literal:
                AddLiteral(fieldPath, literal);
                break;
        }
    }

    /// <summary>As <see cref="AddTextIfLoggable"/>, but decodes a key from base64 or base64url.</summary>
    public void AddTextOrBase64Key(string fieldPath, string text)
    {
        string base64Url = text.Replace('+', '-').Replace('/', '_');
        AddTextIfLoggable(
            fieldPath,
            StoreKeyFieldNames.Contains(LastPathSegment(fieldPath)) && Base64Url.IsValid(base64Url)
                ? Base64Url.DecodeFromChars(base64Url)
                : Encoding.UTF8.GetBytes(text));
    }

    public override string ToString() => _isTruncated ? $"{_fieldsText} truncated=true" : _fieldsText.ToString();

    private static string LastPathSegment(string fieldPath) => fieldPath[(fieldPath.LastIndexOf('.') + 1)..];

    private static string Escape(ReadOnlySpan<byte> text)
    {
        StringBuilder escapedText = new();
        for (int offset = 0, length; offset < text.Length; offset += length)
        {
            if (offset >= FieldValueBytesMax)
                return escapedText.Append("\\...").ToString();
            if (Rune.DecodeFromUtf8(text[offset..], out Rune rune, out length) == OperationStatus.Done && IsVisible(rune))
            {
                escapedText.Append(rune.Value is '"' or '\\' ? "\\" : "").Append(rune);
                continue;
            }
            foreach (byte utf8Byte in text.Slice(offset, length))
                escapedText.Append(CultureInfo.InvariantCulture, $"\\x{utf8Byte:x2}");
        }
        return escapedText.ToString();
    }

    private static bool IsVisible(Rune rune) => Rune.GetUnicodeCategory(rune)
        is not (UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator);
}

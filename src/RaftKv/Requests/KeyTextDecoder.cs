using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Unicode;

namespace RaftKv;

/// <summary>Converts keys to text, so that different keys stay different, and so that the text of a binary key can be recognized.</summary>
internal static class KeyTextDecoder
{
    // The replacement character alone would not do, because it also occurs in keys that are valid text.
    private const string EscapePrefix = "\uFFFD\\x";

    public static string Decode(ReadOnlySpan<byte> key)
    {
        if (Utf8.IsValid(key))
            return Encoding.UTF8.GetString(key);
        StringBuilder text = new();
        while (!key.IsEmpty)
        {
            bool isText = Rune.DecodeFromUtf8(key, out Rune rune, out int length) == OperationStatus.Done;
            _ = isText ? text.Append(rune) : text.Append(CultureInfo.InvariantCulture, $"{EscapePrefix}{key[0]:X2}");
            key = key[(isText ? length : 1)..];
        }
        return text.ToString();
    }

    public static bool HasEscapedBytes(string text) => text.Contains(EscapePrefix, StringComparison.Ordinal);
}

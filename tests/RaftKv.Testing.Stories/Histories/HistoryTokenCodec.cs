using System.Buffers;
using System.Globalization;
using System.Text;

namespace RaftKv.Testing.Histories;

/// <summary>
/// Encodes keys and values as text without spaces. Letters, digits, <c>_</c>, <c>.</c> and <c>/</c> are unchanged, and other UTF-8 bytes are
/// percent-encoded. A lone <c>%</c> is the empty string, and a lone <c>-</c> is null.
/// </summary>
internal static class HistoryTokenCodec
{
    public const string NullToken = "-";

    private static readonly SearchValues<char> UnescapedChars =
        SearchValues.Create("0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_./");

    public static string Encode(string? text)
    {
        if (text is null)
            return NullToken;
        if (text.Length == 0)
            return "%";
        if (!text.ContainsAnyExcept(UnescapedChars))
            return text;
        StringBuilder builder = new(text.Length);
        foreach (byte b in Encoding.UTF8.GetBytes(text))
        {
            char c = (char)b;
            if (UnescapedChars.Contains(c))
                builder.Append(c);
            else
                builder.Append(CultureInfo.InvariantCulture, $"%{b:X2}");
        }
        return builder.ToString();
    }

    public static string? Decode(string token)
    {
        if (token == NullToken)
            return null;
        if (token == "%")
            return "";
        if (!token.Contains('%'))
            return token;
        List<byte> bytes = new(token.Length);
        for (int i = 0; i < token.Length; i++)
        {
            if (token[i] != '%')
            {
                bytes.Add((byte)token[i]);
                continue;
            }
            if (i + 2 >= token.Length || !byte.TryParse(token.AsSpan(i + 1, 2), NumberStyles.HexNumber, null, out byte b))
                throw new FormatException($"'{token}' has an invalid escape sequence: % must be followed by two hexadecimal digits.");
            bytes.Add(b);
            i += 2;
        }
        return Encoding.UTF8.GetString([.. bytes]);
    }

    /// <summary>Decodes a key, which must not be null.</summary>
    public static string DecodeNonNull(string token) => Decode(token) ?? throw new FormatException("A key is missing in the history text.");
}

using System.Buffers;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Unicode;

namespace RaftKv.Storage;

/// <summary>Converts keys and values between bytes and text. Bytes that become text and are written back stay the same, or a call throws.</summary>
internal static class Utf8Text
{
    // The replacement character alone would not do, because it also occurs in keys that are valid text.
    private const string EscapePrefix = "\uFFFD\\x";

    // The default encoding replaces unpaired surrogates, which would map different keys to the same bytes.
    private static readonly UTF8Encoding StrictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <exception cref="ArgumentException">The text has an unpaired surrogate.</exception>
    public static byte[] Encode(string text, [CallerArgumentExpression(nameof(text))] string? name = null)
    {
        ArgumentNullException.ThrowIfNull(text, name);
        try
        {
            return StrictUtf8.GetBytes(text);
        }
        catch (EncoderFallbackException error)
        {
            throw new ArgumentException($"The text has an unpaired surrogate at index {error.Index}. Correct it, or pass bytes.", name, error);
        }
    }

    /// <summary>Like <see cref="Encode"/>, but also refuses the text of a binary key, which would name another key.</summary>
    public static byte[] EncodeKey(string key, [CallerArgumentExpression(nameof(key))] string? name = null) =>
        key is not null && HasEscapedBytes(key)
            ? throw new ArgumentException($"The key '{key}' is not UTF-8, so its text does not identify it. Pass the key's bytes.", name)
            : Encode(key!, name);

    /// <summary>Escapes invalid bytes, so that different keys stay different, and so that the text of a binary key can be recognized.</summary>
    public static string DecodeKey(ReadOnlySpan<byte> key)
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

    /// <param name="value">The value.</param>
    /// <param name="key">The key for the error message, or empty if the caller does not know the value by a key.</param>
    /// <param name="bytesSource">Where the caller finds the bytes.</param>
    /// <exception cref="InvalidOperationException">The value is not UTF-8.</exception>
    public static string DecodeValue(ReadOnlySpan<byte> value, ReadOnlySpan<byte> key = default, string bytesSource = "Value") => Utf8.IsValid(value)
        ? Encoding.UTF8.GetString(value)
        : throw new InvalidOperationException(
            $"The value{(key.IsEmpty ? "" : $" of the key '{DecodeKey(key)}'")} is not UTF-8, so it cannot be read as text. "
            + $"Use {bytesSource} to read its bytes.");

    public static bool HasEscapedBytes(string text) => text.Contains(EscapePrefix, StringComparison.Ordinal);
}

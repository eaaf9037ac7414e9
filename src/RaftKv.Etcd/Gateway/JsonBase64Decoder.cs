using System.Buffers;
using System.Buffers.Text;
using System.Globalization;
using Google.Protobuf;

namespace RaftKv.Etcd.Gateway;

/// <summary>Decodes a JSON string of base64 in place. As in etcd, either alphabet is accepted, and padding and line breaks are optional.</summary>
internal static class JsonBase64Decoder
{
    private static readonly SearchValues<byte> StandardAlphabet =
        SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"u8);

    /// <param name="token">The text between the quotes, with well-formed escapes. The result takes over this array.</param>
    /// <returns>The bytes, or null if the text is not base64.</returns>
    public static ByteString? Decode(byte[] token)
    {
        int length = token.AsSpan(0, ToStandardAlphabet(token)).TrimEnd((byte)'=').Length;
        int restLength = length % 4;
        if (restLength == 1 || token.AsSpan(0, length).ContainsAnyExcept(StandardAlphabet))
            return null;
        // The last group is filled with zeros instead of padding, because .NET refuses a padded group whose unused bits are set.
        Span<byte> lastGroup = [(byte)'A', (byte)'A', (byte)'A', (byte)'A'];
        token.AsSpan(length - restLength, restLength).CopyTo(lastGroup);
        Base64.DecodeFromUtf8InPlace(lastGroup, out _);
        Base64.DecodeFromUtf8InPlace(token.AsSpan(0, length - restLength), out int decodedBytes);
        int restBytes = Math.Max(0, restLength - 1);
        lastGroup[..restBytes].CopyTo(token.AsSpan(decodedBytes));
        return UnsafeByteOperations.UnsafeWrap(token.AsMemory(0, decodedBytes + restBytes));
    }

    // Also resolves escapes and removes white space. Returns the new length.
    private static int ToStandardAlphabet(Span<byte> text)
    {
        int length = 0;
        for (int offset = 0; ;)
        {
            int runLength = text[offset..].IndexOfAnyExcept(StandardAlphabet) is >= 0 and var index ? index : text.Length - offset;
            text.Slice(offset, runLength).CopyTo(text[length..]);
            (offset, length) = (offset + runLength, length + runLength);
            if (offset == text.Length)
                return length;
            int symbol = ReadSymbol(text, ref offset);
            if (symbol is not (' ' or '\t' or '\r' or '\n'))
                text[length++] = (byte)(symbol switch { '-' => '+', '_' => '/', _ => Math.Min(symbol, byte.MaxValue) });
        }
    }

    private static int ReadSymbol(ReadOnlySpan<byte> text, ref int offset)
    {
        (int symbol, int length) = text[offset..] switch
        {
            [(byte)'\\', (byte)'u', ..] => (int.Parse(text.Slice(offset + 2, 4), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture), 6),
            [(byte)'\\', var escaped, ..] => ((char)escaped switch { '/' => '/', 't' => '\t', 'r' => '\r', 'n' => '\n', _ => '\\' }, 2),
            _ => (text[offset], 1),
        };
        offset += length;
        return symbol;
    }
}

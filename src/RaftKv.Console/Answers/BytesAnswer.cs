using System.Buffers.Text;
using System.Text;
using System.Text.Unicode;
using RaftKv.Hosting;

namespace RaftKv.WebConsole.Answers;

/// <summary>A key or a value for display: as text if it is text, otherwise its first bytes in hexadecimal.</summary>
internal sealed record BytesAnswer
{
    private const int HexBytesMax = 64;

    /// <summary>The bytes as UTF-8, or null if they are binary.</summary>
    public string? Text { get; init; }

    /// <summary>The first bytes in hexadecimal, or null if they are text.</summary>
    public string? Hex { get; init; }

    /// <summary>The total length, in bytes.</summary>
    public required int Length { get; init; }

    /// <summary>Whether the displayed part is truncated.</summary>
    public bool IsCut { get; init; }

    /// <summary>The whole key in base64url, for links and requests.</summary>
    public string? Id { get; init; }

    public static BytesAnswer OfKey(ReadOnlySpan<byte> key) => Of(key, int.MaxValue, Base64Url.EncodeToString(key));

    public static BytesAnswer OfValue(ReadOnlySpan<byte> value, int bytesMax) => Of(value, bytesMax, null);

    private static BytesAnswer Of(ReadOnlySpan<byte> bytes, int bytesMax, string? id)
    {
        ReadOnlySpan<byte> shown = bytes[..Utf8Text.CutAt(bytes, bytesMax)];
        if (Utf8.IsValid(shown) && !HasControls(shown))
            return new BytesAnswer { Text = Encoding.UTF8.GetString(shown), Length = bytes.Length, IsCut = shown.Length < bytes.Length, Id = id };
        shown = bytes[..Math.Min(bytes.Length, HexBytesMax)];
        return new BytesAnswer { Hex = Convert.ToHexStringLower(shown), Length = bytes.Length, IsCut = shown.Length < bytes.Length, Id = id };
    }

    private static bool HasControls(ReadOnlySpan<byte> text)
    {
        foreach (byte one in text)
        {
            if (one is < 0x20 and not ((byte)'\t' or (byte)'\n' or (byte)'\r') or 0x7F)
                return true;
        }
        return false;
    }
}

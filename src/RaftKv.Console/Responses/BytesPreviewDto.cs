using System.Buffers.Text;
using System.Text;
using System.Text.Unicode;
using RaftKv.Hosting;

namespace RaftKv.WebConsole.Responses;

/// <summary>A key or a value for display: as text if it is text, otherwise its first bytes in hexadecimal.</summary>
internal sealed record BytesPreviewDto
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

    public static BytesPreviewDto OfKey(ReadOnlySpan<byte> key) => Of(key, int.MaxValue, Base64Url.EncodeToString(key));

    public static BytesPreviewDto OfValue(ReadOnlySpan<byte> value, int bytesMax) => Of(value, bytesMax, null);

    private static BytesPreviewDto Of(ReadOnlySpan<byte> bytes, int bytesMax, string? id)
    {
        ReadOnlySpan<byte> previewBytes = bytes[..Utf8Truncation.TruncatedLength(bytes, bytesMax)];
        if (Utf8.IsValid(previewBytes) && !HasControlCharacters(previewBytes))
        {
            return new BytesPreviewDto
            {
                Text = Encoding.UTF8.GetString(previewBytes),
                Length = bytes.Length,
                IsCut = previewBytes.Length < bytes.Length,
                Id = id,
            };
        }
        previewBytes = bytes[..Math.Min(bytes.Length, HexBytesMax)];
        return new BytesPreviewDto
        {
            Hex = Convert.ToHexStringLower(previewBytes),
            Length = bytes.Length,
            IsCut = previewBytes.Length < bytes.Length,
            Id = id,
        };
    }

    private static bool HasControlCharacters(ReadOnlySpan<byte> text)
    {
        foreach (byte value in text)
        {
            if (value is < 0x20 and not ((byte)'\t' or (byte)'\n' or (byte)'\r') or 0x7F)
                return true;
        }
        return false;
    }
}

namespace RaftKv.Hosting;

/// <summary>Shortens values for previews.</summary>
internal static class Utf8Truncation
{
    /// <summary>Returns a length of at most <paramref name="bytesMax"/> that does not split a UTF-8 character.</summary>
    public static int TruncatedLength(ReadOnlySpan<byte> bytes, int bytesMax)
    {
        if (bytes.Length <= bytesMax)
            return bytes.Length;
        int end = bytesMax;
        while (end > 0 && end > bytesMax - 4 && (bytes[end] & 0xC0) == 0x80)
            end--;
        return end;
    }
}

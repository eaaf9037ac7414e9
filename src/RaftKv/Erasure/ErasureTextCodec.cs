using System.Text.Unicode;

namespace RaftKv.Erasure;

/// <summary>The texts in an erasure's commands, which must fit the smallest request limit.</summary>
internal static class ErasureTextCodec
{
    private const int BytesMax = StoreOptionLimits.RequestBytesMin - 128;

    /// <summary>Joins lines, and cuts the result at the size limit.</summary>
    public static string JoinAndTruncate(params IEnumerable<string> lines)
    {
        const string Ellipsis = "...";
        string text = string.Join('\n', lines);
        Utf8.FromUtf16(text, stackalloc byte[BytesMax - Ellipsis.Length], out int charsThatFit, out _);
        return charsThatFit == text.Length ? text : text[..charsThatFit] + Ellipsis;
    }

    public static string[] Split(string text) => text.Split('\n', StringSplitOptions.RemoveEmptyEntries);
}

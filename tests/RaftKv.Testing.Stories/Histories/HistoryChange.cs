using System.Globalization;

namespace RaftKv.Testing.Histories;

/// <summary>One change as a watch shows it: <c>7:put:x:1</c> or <c>7:del:x</c>.</summary>
/// <param name="Revision">The revision at which it happened.</param>
/// <param name="Key">The key.</param>
/// <param name="Value">The new value, or null for a deletion.</param>
internal sealed record HistoryChange(long Revision, string Key, string? Value)
{
    /// <inheritdoc/>
    public override string ToString() => Value is null
        ? $"{Revision}:del:{HistoryTokenCodec.Encode(Key)}"
        : $"{Revision}:put:{HistoryTokenCodec.Encode(Key)}:{HistoryTokenCodec.Encode(Value)}";

    internal static HistoryChange Parse(string word) => word.Split(':') switch
    {
        [var revision, "put", var key, var value] => new HistoryChange(
            ParseNumber(revision), HistoryTokenCodec.DecodeNonNull(key), HistoryTokenCodec.DecodeNonNull(value)),
        [var revision, "del", var key] => new HistoryChange(ParseNumber(revision), HistoryTokenCodec.DecodeNonNull(key), null),
        _ => throw new FormatException($"'{word}' is not a valid change. Expected revision:put:key:value or revision:del:key."),
    };

    private static long ParseNumber(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}

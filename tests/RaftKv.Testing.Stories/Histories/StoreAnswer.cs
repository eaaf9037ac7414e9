using System.Globalization;

namespace RaftKv.Testing.Histories;

/// <summary>
/// The store's response: its revision, whether the conditions held, and one word for each step that ran. The word is <c>.</c> for a put, the number
/// of deleted keys for a delete, the value for a get, or pairs such as <c>a=1,b=2</c> for a range. <c>-</c> means that nothing was found.
/// </summary>
/// <param name="revision">The revision in the response. For a write, it is the write's own revision.</param>
/// <param name="succeeded">Whether all conditions held.</param>
/// <param name="results">One word for each step that ran.</param>
internal sealed class StoreAnswer(long revision, bool succeeded, IReadOnlyList<string> results)
{
    /// <summary>The revision in the response. For a write, it is the write's own revision.</summary>
    public long Revision => revision;

    /// <summary>Whether all conditions held, so that the first branch ran.</summary>
    public bool Succeeded => succeeded;

    /// <summary>One word for each step of the branch that ran.</summary>
    public IReadOnlyList<string> Results => results;

    /// <summary>Whether another response is equal, ignoring the revisions.</summary>
    public bool Agrees(StoreAnswer other)
    {
        ArgumentNullException.ThrowIfNull(other);
        if (succeeded != other.Succeeded || results.Count != other.Results.Count)
            return false;
        for (int i = 0; i < results.Count; i++)
        {
            if (results[i] != other.Results[i])
                return false;
        }
        return true;
    }

    /// <summary>Formats the result of a get, which may be null.</summary>
    public static string Value(string? value) => HistoryTokenCodec.Encode(value);

    /// <summary>Formats the result of a range.</summary>
    public static string Pairs(IEnumerable<KeyValuePair<string, string>> pairs)
    {
        string text = string.Join(',', pairs.Select(pair => $"{HistoryTokenCodec.Encode(pair.Key)}={HistoryTokenCodec.Encode(pair.Value)}"));
        return text.Length == 0 ? HistoryTokenCodec.NullToken : text;
    }

    /// <summary>Parses the result of a range.</summary>
    public static IReadOnlyList<KeyValuePair<string, string>> Pairs(string word)
    {
        ArgumentNullException.ThrowIfNull(word);
        return word == HistoryTokenCodec.NullToken
            ? []
            : [.. word.Split(',').Select(StoreGuard.Parse).Select(pair => KeyValuePair.Create(pair.Key, pair.Value ?? ""))];
    }

    /// <inheritdoc/>
    public override string ToString() => $"{revision} {(succeeded ? '+' : '-')} {string.Join(' ', results)}".TrimEnd();

    /// <summary>Reads what <see cref="ToString"/> wrote.</summary>
    /// <exception cref="FormatException">The text is not a valid response.</exception>
    public static StoreAnswer Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        string[] words = text.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        if (words is not [var revision, "+" or "-", ..])
            throw new FormatException($"'{text}' is not a valid response. Expected a revision, + or -, and a word for each step.");
        return new StoreAnswer(long.Parse(revision, CultureInfo.InvariantCulture), words[1] == "+", words[2..]);
    }
}

using System.Globalization;

namespace RaftKv.Raft.Membership;

/// <summary>Reads <see cref="Configuration"/>'s text form.</summary>
internal static class ConfigurationParser
{
    private delegate T ParseItem<out T>(ReadOnlySpan<char> word);

    public static Configuration Parse(string text)
    {
        NodeId[] voters = [], outgoingVoters = [], learners = [], learnersNext = [], joining = [], witnesses = [];
        MemberIncarnation[] incarnations = [];
        MemberAddress[] addresses = [];
        LogFormat format = default;
        bool autoLeave = false, hasChangedSinceBootstrap = false;
        long groupIdentity = 0;
        ReadOnlySpan<char> remainingText = text.AsSpan().Trim();
        while (!remainingText.IsEmpty)
        {
            if (TryConsumePrefix(ref remainingText, "voters="))
            {
                voters = TakeSet(ref remainingText);
                if (TryConsumePrefix(ref remainingText, "&&"))
                    outgoingVoters = TakeSet(ref remainingText);
            }
            else if (TryConsumePrefix(ref remainingText, "learners="))
                learners = TakeSet(ref remainingText);
            else if (TryConsumePrefix(ref remainingText, "learners_next="))
                learnersNext = TakeSet(ref remainingText);
            else if (TryConsumePrefix(ref remainingText, "joining="))
                joining = TakeSet(ref remainingText);
            else if (TryConsumePrefix(ref remainingText, "witnesses="))
                witnesses = TakeSet(ref remainingText);
            else if (TryConsumePrefix(ref remainingText, "incarnations="))
                incarnations = TakeItems(ref remainingText, ParseIncarnation);
            else if (TryConsumePrefix(ref remainingText, "addresses="))
                addresses = TakeItems(ref remainingText, ParseAddress);
            else if (TryConsumePrefix(ref remainingText, "format="))
                format = TakeFormat(ref remainingText);
            else if (TryConsumePrefix(ref remainingText, "identity="))
                groupIdentity = ParseNumber(TakeWord(ref remainingText), NumberStyles.AllowLeadingSign);
            else if (TryConsumePrefix(ref remainingText, "changed"))
                hasChangedSinceBootstrap = true;
            else if (TryConsumePrefix(ref remainingText, "autoleave"))
                autoLeave = true;
            else
                throw new FormatException($"The configuration text is invalid at '{remainingText}'.");
            remainingText = remainingText.TrimStart();
        }
        try
        {
            return new Configuration(
                voters, outgoingVoters, learners, learnersNext, autoLeave, joining, witnesses, incarnations, addresses, format)
            {
                Identity = groupIdentity,
                HasChanged = hasChangedSinceBootstrap,
            };
        }
        catch (ArgumentException validationError)
        {
            throw new FormatException(validationError.Message, validationError);
        }
    }

    private static bool TryConsumePrefix(ref ReadOnlySpan<char> remainingText, string prefix)
    {
        if (!remainingText.StartsWith(prefix, StringComparison.Ordinal))
            return false;
        remainingText = remainingText[prefix.Length..];
        return true;
    }

    private static NodeId[] TakeSet(ref ReadOnlySpan<char> remainingText) => TakeItems(ref remainingText, word => new NodeId(ParseNumber(word)));

    private static T[] TakeItems<T>(ref ReadOnlySpan<char> remainingText, ParseItem<T> parse)
    {
        int closingParenthesisIndex = remainingText.IndexOf(')');
        if (closingParenthesisIndex < 0 || remainingText[0] != '(')
            throw new FormatException($"Expected a member set in parentheses at '{remainingText}'.");
        List<T> items = [];
        ReadOnlySpan<char> itemsText = remainingText[1..closingParenthesisIndex];
        foreach (Range range in itemsText.Split(' '))
        {
            ReadOnlySpan<char> word = itemsText[range];
            if (!word.IsEmpty)
                items.Add(parse(word));
        }
        remainingText = remainingText[(closingParenthesisIndex + 1)..];
        return [.. items];
    }

    private static ReadOnlySpan<char> TakeWord(ref ReadOnlySpan<char> remainingText)
    {
        int end = remainingText.IndexOf(' ');
        ReadOnlySpan<char> word = end < 0 ? remainingText : remainingText[..end];
        remainingText = remainingText[word.Length..];
        return word;
    }

    private static LogFormat TakeFormat(ref ReadOnlySpan<char> remainingText)
    {
        ReadOnlySpan<char> word = TakeWord(ref remainingText);
        int dotIndex = word.IndexOf('.');
        if (dotIndex < 0)
            throw new FormatException($"The Raft log format version '{word}' is invalid. Expected two numbers separated by a dot.");
        return new LogFormat(ParseFormatNumber(word[..dotIndex]), ParseFormatNumber(word[(dotIndex + 1)..]));
    }

    private static int ParseFormatNumber(ReadOnlySpan<char> word)
    {
        long number = ParseNumber(word);
        return number is >= 1 and <= LogFormat.NumberMax ? (int)number : throw new FormatException($"'{word}' is not a valid format number.");
    }

    private static MemberIncarnation ParseIncarnation(ReadOnlySpan<char> word)
    {
        int colonIndex = word.IndexOf(':');
        if (colonIndex < 0)
            throw new FormatException($"The incarnation '{word}' is invalid. Expected member:number.");
        long incarnation = ParseNumber(word[(colonIndex + 1)..], NumberStyles.AllowLeadingSign);
        return new MemberIncarnation(new NodeId(ParseNumber(word[..colonIndex])), incarnation);
    }

    private static MemberAddress ParseAddress(ReadOnlySpan<char> word)
    {
        int colonIndex = word.IndexOf(':');
        if (colonIndex < 0)
            throw new FormatException($"The address '{word}' is invalid. Expected member:address.");
        return new MemberAddress(new NodeId(ParseNumber(word[..colonIndex])), word[(colonIndex + 1)..].ToString());
    }

    private static long ParseNumber(ReadOnlySpan<char> word, NumberStyles styles = NumberStyles.None) =>
        long.TryParse(word, styles, CultureInfo.InvariantCulture, out long number)
            ? number
            : throw new FormatException($"'{word}' is not a number.");
}

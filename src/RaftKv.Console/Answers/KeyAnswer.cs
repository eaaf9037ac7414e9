namespace RaftKv.WebConsole.Answers;

/// <summary>A key with its value, or the beginning of it.</summary>
internal sealed class KeyAnswer
{
    public required BytesAnswer Key { get; init; }

    public required BytesAnswer Value { get; init; }

    public required long Version { get; init; }

    public required long CreateRevision { get; init; }

    public required long ModRevision { get; init; }

    /// <summary>The lease with which it ends, in hexadecimal digits; null for none.</summary>
    public required string? Lease { get; init; }

    public static KeyAnswer Of(KeyValue pair, int valueBytesMax) => new()
    {
        Key = BytesAnswer.OfKey(pair.Key.Span),
        Value = BytesAnswer.OfValue(pair.Value.Span, valueBytesMax),
        Version = pair.Version,
        CreateRevision = pair.CreateRevision,
        ModRevision = pair.ModRevision,
        Lease = pair.Lease == 0 ? null : LeaseAnswer.IdOf(pair.Lease),
    };
}

/// <summary>Some keys in their order.</summary>
internal sealed class KeyPageAnswer
{
    public required IReadOnlyList<KeyAnswer> Items { get; init; }

    /// <summary>Where keys are folded, what stands for those that go on with a slash.</summary>
    public IReadOnlyList<FolderAnswer>? Folders { get; init; }

    /// <summary>The last key that was looked at when there are more; null at the end.</summary>
    public required string? Next { get; init; }

    /// <summary>How many keys were looked at.</summary>
    public required int Searched { get; init; }
}

/// <summary>The keys that begin alike, up to a slash.</summary>
/// <param name="Prefix">That beginning.</param>
/// <param name="Count">How many there are, as far as they were counted.</param>
/// <param name="HasMore">Whether there are more than that.</param>
/// <param name="Position">How many of the page's keys come before it.</param>
internal sealed record FolderAnswer(BytesAnswer Prefix, int Count, bool HasMore, int Position);

/// <summary>Versions of a key, the newest first.</summary>
internal sealed class HistoryAnswer
{
    public required IReadOnlyList<KeyAnswer> Items { get; init; }

    /// <summary>The revision before which to go on; null when there are no more.</summary>
    public required long? Before { get; init; }

    /// <summary>Whether older versions were compacted.</summary>
    public required bool IsCompacted { get; init; }
}

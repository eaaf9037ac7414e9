namespace RaftKv.WebConsole.Responses;

/// <summary>A key with its value, which may be truncated.</summary>
internal sealed class KeyResponse
{
    public required BytesPreviewDto Key { get; init; }

    public required BytesPreviewDto Value { get; init; }

    public required long Version { get; init; }

    public required long CreateRevision { get; init; }

    public required long ModRevision { get; init; }

    /// <summary>The ID of the key's lease in hexadecimal, or null.</summary>
    public required string? Lease { get; init; }

    public static KeyResponse Of(KeyValue pair, int valueBytesMax) => new()
    {
        Key = BytesPreviewDto.OfKey(pair.Key.Span),
        Value = BytesPreviewDto.OfValue(pair.Value.Span, valueBytesMax),
        Version = pair.Version,
        CreateRevision = pair.CreateRevision,
        ModRevision = pair.ModRevision,
        Lease = pair.Lease == 0 ? null : LeaseDto.FormatId(pair.Lease),
    };
}

/// <summary>A page of keys, in key order.</summary>
internal sealed class KeyPageResponse
{
    public required IReadOnlyList<KeyResponse> Items { get; init; }

    /// <summary>If keys are grouped by slashes, the folders on this page.</summary>
    public IReadOnlyList<FolderDto>? Folders { get; init; }

    /// <summary>The continuation key for the next page, or null on the last page.</summary>
    public required string? Next { get; init; }

    /// <summary>The number of keys that were scanned.</summary>
    public required int Searched { get; init; }
}

/// <summary>The keys that share a prefix that ends in a slash.</summary>
/// <param name="Prefix">The prefix.</param>
/// <param name="Count">The number of keys, up to a limit.</param>
/// <param name="HasMore">Whether there are more keys than were counted.</param>
/// <param name="Position">The number of keys on the page that precede the folder.</param>
internal sealed record FolderDto(BytesPreviewDto Prefix, int Count, bool HasMore, int Position);

/// <summary>Versions of a key, the newest first.</summary>
internal sealed class HistoryResponse
{
    public required IReadOnlyList<KeyResponse> Items { get; init; }

    /// <summary>The revision before which the next page starts, or null on the last page.</summary>
    public required long? Before { get; init; }

    /// <summary>Whether older versions were compacted.</summary>
    public required bool IsCompacted { get; init; }
}

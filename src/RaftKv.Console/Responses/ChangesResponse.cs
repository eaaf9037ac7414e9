namespace RaftKv.WebConsole.Responses;

/// <summary>A batch of live key changes.</summary>
internal sealed class ChangesResponse
{
    public required IReadOnlyList<KeyChangeDto> Items { get; init; }
}

/// <summary>One change of one key; a deletion has no value.</summary>
internal sealed record KeyChangeDto(BytesPreviewDto Key, BytesPreviewDto? Value, long Revision);

namespace RaftKv.WebConsole.Answers;

/// <summary>A batch of live key changes.</summary>
internal sealed class ChangesAnswer
{
    public required IReadOnlyList<ChangeAnswer> Items { get; init; }
}

/// <summary>One change of one key; a deletion has no value.</summary>
internal sealed record ChangeAnswer(BytesAnswer Key, BytesAnswer? Value, long Revision);

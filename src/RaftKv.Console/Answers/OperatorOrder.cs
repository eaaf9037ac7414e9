using System.Text.Json.Serialization;

namespace RaftKv.WebConsole.Answers;

/// <summary>What an operator wants done.</summary>
internal sealed class OperatorOrder
{
    /// <summary>The member that it is about.</summary>
    [JsonNumberHandling(JsonNumberHandling.AllowReadingFromString)]
    public long Member { get; init; }

    /// <summary>Whether a member is removed even if that costs the majority.</summary>
    public bool Force { get; init; }

    /// <summary>The revision before which history is given up.</summary>
    public long Revision { get; init; }
}

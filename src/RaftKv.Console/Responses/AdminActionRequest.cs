using System.Text.Json.Serialization;

namespace RaftKv.WebConsole.Responses;

/// <summary>The parameters of an operator's request.</summary>
internal sealed class AdminActionRequest
{
    /// <summary>The member that the request concerns.</summary>
    [JsonNumberHandling(JsonNumberHandling.AllowReadingFromString)]
    public long Member { get; init; }

    /// <summary>Whether to remove a member even if the cluster would lose its quorum.</summary>
    public bool Force { get; init; }

    /// <summary>The revision before which the history is discarded.</summary>
    public long Revision { get; init; }
}

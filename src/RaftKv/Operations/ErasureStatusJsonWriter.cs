using System.Text.Json.Nodes;

namespace RaftKv.Operations;

/// <summary>An <see cref="ErasureStatus"/> as a member sends it to <c>raftkv erase</c>, which prints it unchanged as its JSON output.</summary>
internal static class ErasureStatusJsonWriter
{
    public const string CompleteProperty = "complete";
    public const string RunningProperty = "running";
    public const string SummaryProperty = "summary";
    public const string PendingProperty = "pending";
    public const string FormerMembersProperty = "formerMembers";

    public static string Write(ErasureStatus status) => new JsonObject
    {
        ["revision"] = status.Revision,
        [CompleteProperty] = status.IsComplete,
        [RunningProperty] = status.IsRunning,
        ["members"] = new JsonArray([.. status.Members.Select(ToJson)]),
        [FormerMembersProperty] = new JsonArray([.. status.FormerMembers.Select(ToJson)]),
        [PendingProperty] = status.PendingReason,
        ["objects"] = ToJsonArray(status.Objects),
        ["backup"] = status.Backup is { } backup
            ? new JsonObject { ["saved"] = backup.IsSaved, ["failure"] = backup.Failure, ["olderPrunedAt"] = backup.OlderPrunedAt }
            : null,
        [SummaryProperty] = status.ToString(),
    }.ToJsonString();

    private static JsonObject ToJson(MemberErasure member) => new()
    {
        ["id"] = member.Name,
        ["done"] = member.IsDone,
        ["absent"] = member.IsAbsent,
        ["failure"] = member.Failure,
        ["remainders"] = ToJsonArray(member.Remainders),
    };

    private static JsonObject ToJson(FormerMember member) => new() { ["id"] = $"{member.NodeId.Value}", ["address"] = member.Address };

    private static JsonArray ToJsonArray(IEnumerable<string> texts) => new([.. texts.Select(static text => JsonValue.Create(text))]);
}

using System.Text.Json.Nodes;

namespace RaftKv.Operations;

/// <summary>An <see cref="ErasureStatus"/> as a member sends it to <c>raftkv erase</c>, which prints it unchanged as its JSON output.</summary>
internal static class ErasureStatusJsonWriter
{
    public const string CompletePropertyName = "complete";
    public const string RunningPropertyName = "running";
    public const string SummaryPropertyName = "summary";
    public const string PendingPropertyName = "pending";
    public const string FormerMembersPropertyName = "formerMembers";

    public static string Serialize(ErasureStatus status) => new JsonObject
    {
        ["revision"] = status.Revision,
        [CompletePropertyName] = status.IsComplete,
        [RunningPropertyName] = status.IsRunning,
        ["members"] = new JsonArray([.. status.Members.Select(ToJson)]),
        [FormerMembersPropertyName] = new JsonArray([.. status.FormerMembers.Select(ToJson)]),
        [PendingPropertyName] = status.PendingReason,
        ["objects"] = ToJsonArray(status.Objects),
        ["backup"] = status.Backup is { } backup
            ? new JsonObject { ["saved"] = backup.IsSaved, ["failure"] = backup.Failure, ["olderPrunedAt"] = backup.OlderPrunedAt }
            : null,
        [SummaryPropertyName] = status.ToString(),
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

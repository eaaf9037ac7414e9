using System.Text.Json.Nodes;

namespace RaftKv.Operations;

/// <summary>An <see cref="ErasureStatus"/> as a member sends it to <c>raftkv erase</c>, which prints it unchanged as its JSON output.</summary>
internal static class ErasureJson
{
    public const string Complete = "complete";
    public const string Running = "running";
    public const string Summary = "summary";
    public const string Pending = "pending";
    public const string FormerMembers = "formerMembers";

    public static string Write(ErasureStatus status) => new JsonObject
    {
        ["revision"] = status.Revision,
        [Complete] = status.IsComplete,
        [Running] = status.IsRunning,
        ["members"] = new JsonArray([.. status.Members.Select(Describe)]),
        [FormerMembers] = new JsonArray([.. status.FormerMembers.Select(Describe)]),
        [Pending] = status.PendingReason,
        ["objects"] = List(status.Objects),
        ["backup"] = status.Backup is { } backup
            ? new JsonObject { ["saved"] = backup.IsSaved, ["failure"] = backup.Failure, ["olderPrunedAt"] = backup.OlderPrunedAt }
            : null,
        [Summary] = status.ToString(),
    }.ToJsonString();

    private static JsonObject Describe(MemberErasure member) => new()
    {
        ["id"] = member.Name,
        ["done"] = member.IsDone,
        ["absent"] = member.IsAbsent,
        ["failure"] = member.Failure,
        ["remainders"] = List(member.Remainders),
    };

    private static JsonObject Describe(FormerMember member) => new() { ["id"] = $"{member.NodeId.Value}", ["address"] = member.Address };

    private static JsonArray List(IEnumerable<string> texts) => new([.. texts.Select(static text => JsonValue.Create(text))]);
}

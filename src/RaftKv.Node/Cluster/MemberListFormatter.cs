using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>Formats lists of members for messages.</summary>
internal static class MemberListFormatter
{
    /// <summary>"member 1", or "members 1, 2 and 3".</summary>
    public static string Format(IEnumerable<NodeId> members)
    {
        NodeId[] memberIds = [.. members];
        return memberIds.Length == 1 ? $"member {memberIds[0]}" : $"members {string.Join(", ", memberIds[..^1])} and {memberIds[^1]}";
    }
}

using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>Formats lists of members for messages.</summary>
internal static class MemberListFormatter
{
    /// <summary>"member 1", or "members 1, 2 and 3".</summary>
    public static string Format(IEnumerable<NodeId> members)
    {
        NodeId[] all = [.. members];
        return all.Length == 1 ? $"member {all[0]}" : $"members {string.Join(", ", all[..^1])} and {all[^1]}";
    }
}

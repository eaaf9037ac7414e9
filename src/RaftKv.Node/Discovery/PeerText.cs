using RaftKv.Raft;

namespace RaftKv.Node.Discovery;

/// <summary>Formats parts of discovery's log messages.</summary>
internal static class PeerText
{
    private const int ListedMax = 7;

    public static string List<T>(IReadOnlyCollection<T> items, Func<T, string> format) =>
        string.Join(", ", items.Take(ListedMax).Select(format)) + (items.Count > ListedMax ? $" and {items.Count - ListedMax} more" : "");

    public static string Member(NodeId member, string? address) =>
        string.IsNullOrEmpty(address) ? $"member {member}" : $"member {member} at {address}";
}

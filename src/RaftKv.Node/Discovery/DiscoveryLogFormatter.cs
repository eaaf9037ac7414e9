using RaftKv.Raft;

namespace RaftKv.Node.Discovery;

/// <summary>Formats parts of discovery's log messages.</summary>
internal static class DiscoveryLogFormatter
{
    private const int ListedItemsMax = 7;

    public static string FormatList<T>(IReadOnlyCollection<T> items, Func<T, string> format) =>
        string.Join(", ", items.Take(ListedItemsMax).Select(format))
            + (items.Count > ListedItemsMax ? $" and {items.Count - ListedItemsMax} more" : "");

    public static string FormatMember(NodeId member, string? address) =>
        string.IsNullOrEmpty(address) ? $"member {member}" : $"member {member} at {address}";
}

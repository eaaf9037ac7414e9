using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The datagram channels on which the drivers of a group exchange reports.</summary>
internal static class ReportChannel
{
    // No group has an ID this large, so builds that predate reports drop these datagrams.
    private const long First = 1L << 62;

    public static GroupId Of(GroupId group) => new(First + group.Value);

    /// <summary>Returns the group whose drivers use a channel, or null if the channel is an ordinary group ID.</summary>
    public static GroupId? FindGroup(GroupId channel) => channel.Value >= First ? new GroupId(channel.Value - First) : null;
}

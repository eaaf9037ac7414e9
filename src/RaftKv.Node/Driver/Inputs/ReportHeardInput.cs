using System.ComponentModel;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>
/// Another member's driver has sent a report about itself or the cluster. Reports are datagrams on a channel reserved for the group's drivers.
/// </summary>
/// <param name="from">The sender.</param>
/// <param name="report">The encoded report.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ReportHeardInput(NodeId from, ReadOnlyMemory<byte> report) : NodeInput
{
    // Report channels start here. No group has an ID this large, so builds that predate reports drop these datagrams.
    private const long FirstReportChannel = 1L << 62;

    /// <summary>The sender.</summary>
    public NodeId From { get; } = from;

    /// <summary>The encoded report.</summary>
    public ReadOnlyMemory<byte> Report { get; } = report;

    /// <summary>Returns the channel on which a group's drivers exchange datagrams.</summary>
    internal static GroupId DatagramChannelOf(GroupId group) => new(FirstReportChannel + group.Value);

    /// <summary>Returns the group whose drivers use a channel, or null if the channel is an ordinary group ID.</summary>
    internal static GroupId? GroupOfChannel(GroupId channel) =>
        channel.Value >= FirstReportChannel ? new GroupId(channel.Value - FirstReportChannel) : null;
}

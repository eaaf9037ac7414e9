using System.ComponentModel;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>Another member's driver tells how it is, or how the cluster is. It came as a datagram, for no group but for the driver of one.</summary>
/// <param name="from">The member.</param>
/// <param name="report">What it sent.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ReportHeardInput(NodeId from, ReadOnlyMemory<byte> report) : NodeInput
{
    // No group has such a number, so builds that know of no reports drop them.
    private const long ChannelsFrom = 1L << 62;

    /// <summary>The member.</summary>
    public NodeId From { get; } = from;

    /// <summary>What it sent.</summary>
    public ReadOnlyMemory<byte> Report { get; } = report;

    /// <summary>The number under which the drivers of a group send each other datagrams.</summary>
    internal static GroupId ChannelOf(GroupId group) => new(ChannelsFrom + group.Value);

    /// <summary>The group whose drivers send under a number; null when that is a group's own.</summary>
    internal static GroupId? GroupOf(GroupId channel) => channel.Value >= ChannelsFrom ? new GroupId(channel.Value - ChannelsFrom) : null;
}

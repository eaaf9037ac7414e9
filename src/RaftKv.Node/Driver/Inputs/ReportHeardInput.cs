using RaftKv.Raft;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>
/// Another member's driver has sent a report about itself or the cluster. Reports are datagrams on a channel reserved for the group's drivers.
/// </summary>
/// <param name="from">The sender.</param>
/// <param name="report">The encoded report.</param>
internal sealed class ReportHeardInput(NodeId from, ReadOnlyMemory<byte> report) : NodeInput
{
    /// <summary>The sender.</summary>
    public NodeId From { get; } = from;

    /// <summary>The encoded report.</summary>
    public ReadOnlyMemory<byte> Report { get; } = report;
}

using RaftKv.Raft;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>These links between other hosts have done much better in a trial than the slow links of this host.</summary>
internal sealed class FasterLinksInput(IReadOnlySet<(NodeId From, NodeId To)> links) : NodeInput
{
    public IReadOnlySet<(NodeId From, NodeId To)> Links { get; } = links;
}

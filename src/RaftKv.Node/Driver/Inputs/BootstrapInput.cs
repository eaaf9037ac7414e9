using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>All initial members have agreed on the configuration that an empty log starts with (<see cref="Raft.RaftCore.Bootstrap"/>).</summary>
internal sealed class BootstrapInput(Configuration initialConfiguration) : NodeInput
{
    public Configuration InitialConfiguration { get; } = initialConfiguration;
}

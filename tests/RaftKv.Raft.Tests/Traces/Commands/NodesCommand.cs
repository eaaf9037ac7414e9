namespace RaftKv.Raft.Tests.Traces.Commands;

/// <summary>"nodes 3 [option=value ...]": creates a group. See <see cref="TraceSettings"/> for the options.</summary>
internal sealed class NodesCommand : ITraceCommand
{
    public string Name => "nodes";

    public void Run(RaftTraceWorld world, TraceArguments arguments)
    {
        world.Found(new TraceSettings(arguments));
    }
}

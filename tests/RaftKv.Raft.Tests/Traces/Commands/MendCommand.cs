namespace RaftKv.Raft.Tests.Traces.Commands;

/// <summary>"mend": removes all network partitions.</summary>
internal sealed class MendCommand : ITraceCommand
{
    public string Name => "mend";

    public void Run(RaftTraceWorld world, TraceArguments arguments)
    {
        world.Cut.Clear();
    }
}

using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Traces.Commands;

/// <summary>"logread 1 [count=2]": completes a slow member's oldest log read, with at most count entries.</summary>
internal sealed class LogReadCommand : ITraceCommand
{
    public string Name => "logread";

    public void Run(RaftTraceWorld world, TraceArguments arguments)
    {
        TestMember member = world[arguments.Node(0)];
        if (member.IsUp)
            member.ReadLogOne(arguments.Number("count", int.MaxValue));
    }
}

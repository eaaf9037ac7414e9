using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Traces.Commands;

/// <summary>"faster 1 2,3": member 1 is told that the links between members 2 and 3 do much better than its own.</summary>
internal sealed class FasterCommand : ITraceCommand
{
    public string Name => "faster";

    public void Run(RaftTraceWorld world, TraceArguments arguments)
    {
        TestMember member = world[arguments.Node(0)];
        NodeId[] ends = [.. TraceArguments.Nodes(arguments.Plain[1])];
        if (member.IsUp)
            member.Core.ReportFasterLinks((from first in ends from second in ends where first != second select (first, second)).ToHashSet());
    }
}

using RaftKv.Raft.Tests.Harness;
using RaftKv.Raft.Tests.Schedules;

namespace RaftKv.Raft.Tests.Traces.Commands;

/// <summary>"gone 2 1": one member gets evidence, true or false, that the process of another is gone.</summary>
internal sealed class GoneCommand : ITraceCommand
{
    public string Name => "gone";

    public void Run(RaftTraceWorld world, TraceArguments arguments)
    {
        TestMember member = world[arguments.Node(0)];
        if (!member.IsUp)
            return;
        RaftStatus before = member.Core.Status;
        member.Core.ReportGone(arguments.Node(1));
        Claims.Reported(member.Core, arguments.Node(1), before);
    }
}

using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Traces.Commands;

/// <summary>"require 2 5": until it restarts, member 2 neither campaigns with nor votes for a log that ends before index 5.</summary>
internal sealed class RequireCommand : ITraceCommand
{
    public string Name => "require";

    public void Run(RaftTraceWorld world, TraceArguments arguments)
    {
        TestMember member = world[arguments.Node(0)];
        if (member.IsUp)
            member.Core.RequireLog(new LogIndex(arguments.Count(1)));
    }
}

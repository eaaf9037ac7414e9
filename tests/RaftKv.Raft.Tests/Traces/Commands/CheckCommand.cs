using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Traces.Commands;

/// <summary>"check": checks the invariants that an exhaustive search checks in every state.</summary>
internal sealed class CheckCommand : ITraceCommand
{
    public string Name => "check";

    public void Run(RaftTraceWorld world, TraceArguments arguments)
    {
        StateInvariants.Check([.. world.Members.Select(member => new MemberFacts(member))]);
    }
}

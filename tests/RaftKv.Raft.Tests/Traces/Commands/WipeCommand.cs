using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Traces.Commands;

/// <summary>
/// "wipe 2": gives a stopped member an empty disk with a new identity. With "wipe 2 waits", the member restarts without a configuration.
/// </summary>
internal sealed class WipeCommand : ITraceCommand
{
    public string Name => "wipe";

    public void Run(RaftTraceWorld world, TraceArguments arguments)
    {
        TestMember member = world[arguments.Node(0)];
        if (!member.IsUp)
            world.Wipe(member, waits: arguments.Plain is [_, "waits"]);
    }
}

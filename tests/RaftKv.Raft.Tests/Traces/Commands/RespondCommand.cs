using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Tests.Traces.Commands;

/// <summary>"respond [from=1] [to=3] [nth=2]": members that are installing a snapshot respond to the matching heartbeats.</summary>
internal sealed class RespondCommand : ITraceCommand
{
    public string Name => "respond";

    public void Run(RaftTraceWorld world, TraceArguments arguments)
    {
        foreach (Heartbeat heartbeat in MessageChoice.Of(world, arguments).OfType<Heartbeat>())
            world.DeliverWhileInstalling(heartbeat);
    }
}

using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Tests.Traces.Commands;

/// <summary>
/// "deliver [from=1] [to=2,3] [kind=Heartbeat] [nth=2] [keep=on]": delivers the matching messages in flight, or only the nth. Messages sent as a
/// result are not delivered. With keep, the delivered messages also stay in flight.
/// </summary>
internal sealed class DeliverCommand : ITraceCommand
{
    public string Name => "deliver";

    public void Run(RaftTraceWorld world, TraceArguments arguments)
    {
        foreach (Message message in MessageChoice.Of(world, arguments))
            world.Deliver(message, arguments.Is("keep", false));
    }
}

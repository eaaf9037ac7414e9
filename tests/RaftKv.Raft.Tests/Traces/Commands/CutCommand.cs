using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Traces.Commands;

/// <summary>
/// "cut 1 2,3": drops all later messages from member 1 to members 2 and 3. "cut 1,2" partitions those members from all others, in both directions.
/// </summary>
internal sealed class CutCommand : ITraceCommand
{
    public string Name => "cut";

    public void Run(RaftTraceWorld world, TraceArguments arguments)
    {
        NodeId[] from = [.. TraceArguments.Nodes(arguments.Plain[0])];
        bool isOneWay = arguments.Plain.Count > 1;
        NodeId[] to = isOneWay
            ? [.. TraceArguments.Nodes(arguments.Plain[1])]
            : [.. world.Members.Select(member => member.Id).Except(from)];
        foreach (NodeId one in from)
        {
            foreach (NodeId other in to)
            {
                world.Cut.Add((one, other));
                if (!isOneWay)
                    world.Cut.Add((other, one));
            }
        }
    }
}

using RaftKv.Raft.Tests.Traces;

namespace RaftKv.Raft.Tests.Harness;

/// <summary>A group that a test drives with trace commands, so that it can assert single facts instead of the whole output.</summary>
internal sealed class Script
{
    public RaftTraceWorld World { get; } = new(new TraceOutput(isOff: true));

    public RaftCore this[long member] => World[new NodeId(member)].Core;

    public void Run(params string[] commands) => Array.ForEach(commands, command => TraceRunner.Run(World, command));

    /// <summary>Advances all clocks, and delivers all messages after each tick.</summary>
    public void Pass(int ticks)
    {
        for (int tick = 0; tick < ticks; tick++)
            Run("tick", "settle");
    }
}

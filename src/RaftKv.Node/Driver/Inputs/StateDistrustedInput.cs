using RaftKv.Raft;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>The response to <see cref="ILogSink.Distrust"/>.</summary>
/// <param name="logBase">The position after which the log begins. A snapshot that replaces the state must include it.</param>
internal sealed class StateDistrustedInput(LogPosition logBase) : NodeInput
{
    /// <summary>The position after which the log begins.</summary>
    public LogPosition LogBase { get; } = logBase;
}

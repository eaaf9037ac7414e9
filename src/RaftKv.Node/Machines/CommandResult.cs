using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>The result of an applied command.</summary>
/// <param name="position">The command's position in the log.</param>
/// <param name="payload">The state machine's result.</param>
public readonly struct CommandResult(LogPosition position, ReadOnlyMemory<byte> payload)
{
    /// <summary>The command's term and index in the log, identical on every member.</summary>
    public LogPosition Position { get; } = position;

    /// <summary>The result that the state machine passed to <see cref="ICommandResults.Set"/>. Empty if it set none.</summary>
    public ReadOnlyMemory<byte> Payload { get; } = payload;
}

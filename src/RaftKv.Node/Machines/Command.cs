using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>A committed command, which is identical on every member.</summary>
/// <param name="position">Its position in the log, strictly increasing within and across batches.</param>
/// <param name="payload">The proposed bytes, which are immutable.</param>
/// <param name="format">The state machine format that is active at that position.</param>
public readonly struct Command(LogPosition position, ReadOnlyMemory<byte> payload, int format = 1)
{
    /// <summary>The longest payload that a cluster can be set up for (<see cref="NodeOptionsBase.PayloadBytesMax"/>).</summary>
    internal const int ConfigurablePayloadBytesMax = 64 * 1024 * 1024;

    /// <summary>The command's term and index in the log.</summary>
    public LogPosition Position { get; } = position;

    /// <summary>
    /// The proposed bytes. They are immutable, and may be kept without copying if <see cref="IStateMachine.KeepsCommands"/> is true.
    /// </summary>
    public ReadOnlyMemory<byte> Payload { get; } = payload;

    /// <summary>
    /// The state machine format that is active at the command's position (<see cref="LogFormat.Machine"/>), identical on every member. The command
    /// may have been proposed in an older format, but never in a newer one.
    /// </summary>
    public int Format { get; } = format;
}

using RaftKv.Node;
using RaftKv.Node.Driver.Inputs;

namespace RaftKv.Testing.World;

/// <summary>A proposal made in a simulated run; read it between steps.</summary>
internal sealed class SimulatedProposal : ProposalInput
{
    internal SimulatedProposal(ReadOnlySpan<byte> payload, EnvelopePool? pool)
        : base(payload, pool)
    {
    }

    /// <summary>Whether it has ended. If its member crashed, it never ends, and its outcome is unknown.</summary>
    public bool IsOver => Result is not null || Failure is not null;

    /// <summary>The state machine's result, or null if the command was not applied.</summary>
    public CommandResult? Result { get; private set; }

    /// <summary>The failure, or null.</summary>
    public RaftKvException? Failure { get; private set; }

    /// <inheritdoc/>
    protected internal override void Succeed(CommandResult result) => Result = result;

    /// <inheritdoc/>
    protected internal override void Fail(RaftKvException reason) => Failure = reason;
}

using RaftKv.Node.Driver.Inputs;

namespace RaftKv.Node.Tests.Support;

/// <summary>A proposal whose outcome a test inspects. It asserts that it completes only once.</summary>
internal sealed class AwaitedProposal(byte[] payload, EnvelopePool? pool) : ProposalInput(payload, pool)
{
    public AwaitedProposal(params byte[] payload)
        : this(payload, null)
    {
    }

    /// <summary>Whether the proposal completes on commit, without a result.</summary>
    public bool IsUnasked { get; init; }

    public CommandResult? Result { get; private set; }

    public RaftKvException? Failure { get; private set; }

    public bool HasEnded => Result is not null || Failure is not null;

    internal override bool CompletesOnCommit => IsUnasked;

    protected internal override void Succeed(CommandResult result)
    {
        Assert.False(HasEnded);
        Result = result;
    }

    protected internal override void Fail(RaftKvException reason)
    {
        Assert.False(HasEnded);
        Failure = reason;
    }
}

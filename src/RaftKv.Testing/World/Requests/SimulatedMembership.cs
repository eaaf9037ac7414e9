using RaftKv.Node;
using RaftKv.Node.Driver.Inputs;

namespace RaftKv.Testing.World;

/// <summary>A membership change in a simulated run. Read it between steps.</summary>
internal sealed class SimulatedMembership : MembershipInput
{
    internal SimulatedMembership(MembershipChange change)
        : base(change)
    {
    }

    /// <summary>Whether the change has ended. If its member crashed, it never ends.</summary>
    public bool IsOver => Succeeded || Failure is not null;

    /// <summary>Whether the change was made.</summary>
    public bool Succeeded { get; private set; }

    /// <summary>The failure, or null.</summary>
    public RaftKvException? Failure { get; private set; }

    /// <inheritdoc/>
    protected internal override void Succeed() => Succeeded = true;

    /// <inheritdoc/>
    protected internal override void Fail(RaftKvException reason) => Failure = reason;
}

using System.Net;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Operations;

/// <summary>A change of the members as an operator gives it: plain values that nobody has checked yet.</summary>
public sealed record MembershipOrder
{
    /// <summary>What is to happen.</summary>
    public required MembershipAction Action { get; init; }

    /// <summary>The number of the member that it happens to, or of the new one.</summary>
    public long Member { get; init; }

    /// <summary>Where the others reach that member, as <c>host:port</c>; for one that is new or moves.</summary>
    public string? Address { get; init; }

    /// <summary>The number of the member that leaves; for <see cref="MembershipAction.Replace"/>.</summary>
    public long Replaced { get; init; }

    /// <summary>Whether it is done even if that costs the majority; see <see cref="MembershipChange.Force"/>.</summary>
    public bool Force { get; init; }

    /// <exception cref="RaftKvException">It is no change.</exception>
    internal MembershipChange ToChange()
    {
        MembershipChange change = Action switch
        {
            MembershipAction.Add => MembershipChange.Add(Number(Member), Place()),
            MembershipAction.AddLearner => MembershipChange.AddLearner(Number(Member), Place()),
            MembershipAction.Remove => MembershipChange.Remove(Number(Member)),
            MembershipAction.Replace => MembershipChange.Replace(Number(Replaced), Number(Member), Place()),
            MembershipAction.Promote => MembershipChange.Promote(Number(Member)),
            MembershipAction.Demote => MembershipChange.Demote(Number(Member)),
            MembershipAction.Move => MembershipChange.Move(Number(Member), Place()),
            MembershipAction.ActivateFormat => MembershipChange.ActivateFormat(),
            _ => throw Invalid("This member knows no such change of members; it may run an older release."),
        };
        return Force ? change.Force() : change;
    }

    private static NodeId Number(long member) => member >= 1 ? new NodeId(member) : throw Invalid("A member's number is 1 or more.");

    private EndPoint Place() =>
        AddressText.Parse(Address ?? "") is { } address && AddressText.IsDestination(address) && MemberAddress.IsValid(Address)
            ? address
            : throw Invalid($"'{Address}' is no address of a member; write host:port.");

    private static RaftKvException Invalid(string message) => new(message, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidTarget };
}

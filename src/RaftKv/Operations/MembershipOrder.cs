using System.Net;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Operations;

/// <summary>A membership change as an operator enters it. The values are validated when the change is run.</summary>
public sealed record MembershipOrder
{
    /// <summary>The kind of change.</summary>
    public required MembershipAction Action { get; init; }

    /// <summary>The ID of the member to change, or of the new member.</summary>
    public long Member { get; init; }

    /// <summary>The <c>host:port</c> at which the other members reach a new or moved member.</summary>
    public string? Address { get; init; }

    /// <summary>The ID of the member to replace, for <see cref="MembershipAction.Replace"/>.</summary>
    public long Replaced { get; init; }

    /// <summary>Whether to make the change even if the cluster would lose its quorum. See <see cref="MembershipChange.Force"/>.</summary>
    public bool Force { get; init; }

    /// <exception cref="RaftKvException">The action is unknown, or an ID or the address is invalid.</exception>
    internal MembershipChange ToChange()
    {
        MembershipChange change = Action switch
        {
            MembershipAction.Add => MembershipChange.Add(ToNodeId(Member), ParseAddress()),
            MembershipAction.AddLearner => MembershipChange.AddLearner(ToNodeId(Member), ParseAddress()),
            MembershipAction.Remove => MembershipChange.Remove(ToNodeId(Member)),
            MembershipAction.Replace => MembershipChange.Replace(ToNodeId(Replaced), ToNodeId(Member), ParseAddress()),
            MembershipAction.Promote => MembershipChange.Promote(ToNodeId(Member)),
            MembershipAction.Demote => MembershipChange.Demote(ToNodeId(Member)),
            MembershipAction.Move => MembershipChange.Move(ToNodeId(Member), ParseAddress()),
            MembershipAction.ActivateFormat => MembershipChange.ActivateFormat(),
            _ => throw InvalidTargetError("This member does not support this membership change. It may run an older release."),
        };
        return Force ? change.Force() : change;
    }

    private static NodeId ToNodeId(long memberId) =>
        memberId >= 1 ? new NodeId(memberId) : throw InvalidTargetError("A member's ID must be 1 or more.");

    private EndPoint ParseAddress() =>
        AddressParser.Parse(Address ?? "") is { } address && AddressParser.IsConnectable(address) && MemberAddress.IsValid(Address)
            ? address
            : throw InvalidTargetError($"'{Address}' is not a valid member address; write host:port.");

    private static RaftKvException InvalidTargetError(string message) => new(message, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidTarget };
}

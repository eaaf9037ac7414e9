using System.Net;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node;

/// <summary>A change of the cluster's membership. It describes a goal and not a step, so it is safe to repeat after a lost response.</summary>
public sealed class MembershipChange
{
    // The following kinds continue the numbering of MemberChangeKind, which covers only changes to a single member.
    private const MemberChangeKind FormatActivationKind = (MemberChangeKind)6;

    // Not a change but a query for the member at an address.
    private const MemberChangeKind LookupByAddressKind = (MemberChangeKind)7;

    // A promotion that is refused while the learner is behind.
    private const byte PromoteIfCaughtUpKind = 8;

    // A leadership transfer. It does not change the configuration, but is routed to the leader in the same way.
    private const MemberChangeKind LeadershipTransferKind = (MemberChangeKind)9;

    private const byte ForcedFlag = 0x80;

    private readonly NodeId _node;
    private readonly NodeId _replacedNode;
    private readonly MemberChangeKind _kind;
    private readonly string? _address;

    private MembershipChange(MemberChangeKind kind, NodeId node, string? address = null, NodeId replaced = default)
    {
        (_kind, _node, _address, _replacedNode) = (kind, node, address, replaced);
    }

    /// <summary>Adds a member. It starts as a learner, and the leader promotes it once it has caught up.</summary>
    /// <param name="node">The new member's ID. Never reuse the ID of a former member.</param>
    /// <param name="address">The member's address, as an <see cref="IPEndPoint"/> or a <see cref="DnsEndPoint"/>.</param>
    public static MembershipChange Add(NodeId node, EndPoint address) =>
        new(MemberChangeKind.Join, node, MemberEndPoint.Format(address));

    /// <summary>Adds a learner, which has no vote until you promote it.</summary>
    /// <param name="node">The new member's ID. Never reuse the ID of a former member.</param>
    /// <param name="address">The member's address, as an <see cref="IPEndPoint"/> or a <see cref="DnsEndPoint"/>.</param>
    public static MembershipChange AddLearner(NodeId node, EndPoint address) =>
        new(MemberChangeKind.AddLearner, node, MemberEndPoint.Format(address));

    /// <summary>Adds a witness: a voter that stores no data and never becomes the leader.</summary>
    /// <remarks>
    /// The witness of a sole voter gets its vote only when it has caught up, so start it first. The change completes once it votes. Until then,
    /// writes continue and you can remove it.
    /// </remarks>
    /// <param name="node">The new member's ID. Never reuse the ID of a former member.</param>
    /// <param name="address">The member's address, as an <see cref="IPEndPoint"/> or a <see cref="DnsEndPoint"/>.</param>
    public static MembershipChange AddWitness(NodeId node, EndPoint address) =>
        new(MemberChangeKind.AddWitness, node, MemberEndPoint.Format(address));

    /// <summary>Removes a member. The member stops automatically when it learns of its removal.</summary>
    public static MembershipChange Remove(NodeId node) => new(MemberChangeKind.Remove, node);

    /// <summary>Replaces a member in one joint change (Raft 6).</summary>
    /// <remarks>
    /// The new member starts as a learner, so the quorum does not include it until it has caught up. Use this for a member that is lost. To replace a
    /// working member, add the new one first and wait until it votes.
    /// </remarks>
    /// <param name="replaced">The member to remove.</param>
    /// <param name="node">The new member's ID. Never reuse the ID of a former member.</param>
    /// <param name="address">The new member's address, as an <see cref="IPEndPoint"/> or a <see cref="DnsEndPoint"/>.</param>
    public static MembershipChange Replace(NodeId replaced, NodeId node, EndPoint address) =>
        new(MemberChangeKind.Join, node, MemberEndPoint.Format(address), replaced);

    /// <summary>Promotes a learner once it has caught up. The change completes when it is recorded, which may be before the learner votes.</summary>
    public static MembershipChange Promote(NodeId node) => new(MemberChangeKind.Join, node);

    /// <summary>Like <see cref="Promote"/>, but fails with <see cref="RaftKvError.LearnerNotReady"/> while the learner is far behind.</summary>
    public static MembershipChange PromoteIfCaughtUp(NodeId node) => new(MemberChangeKind.Join, node) { RequiresCaughtUpLearner = true };

    /// <summary>Makes a voter a learner. It is not promoted again automatically.</summary>
    public static MembershipChange Demote(NodeId node) => new(MemberChangeKind.AddLearner, node);

    /// <summary>Changes a member's address.</summary>
    /// <param name="node">The member.</param>
    /// <param name="address">The new address, as an <see cref="IPEndPoint"/> or a <see cref="DnsEndPoint"/>.</param>
    public static MembershipChange Move(NodeId node, EndPoint address) =>
        new(MemberChangeKind.Readdress, node, MemberEndPoint.Format(address));

    /// <summary>
    /// Activates the newest log format that the leader's build supports. Fails while a member is unreachable or does not support that format.
    /// </summary>
    public static MembershipChange ActivateFormat() => new(FormatActivationKind, NodeId.None);

    /// <summary>Returns a copy of the change that is applied even if the reachable voters would no longer form a quorum.</summary>
    /// <remarks>Without a quorum, nothing can be written and the change cannot be undone until enough voters are running.</remarks>
    public MembershipChange Force() =>
        new(_kind, _node, _address, _replacedNode) { RequiresCaughtUpLearner = RequiresCaughtUpLearner, IsForced = true };

    /// <summary>
    /// Adds a learner, unless the node is already a member. Its address may still be recorded for another member that is gone or has moved.
    /// </summary>
    internal static MembershipChange AdmitAsLearner(NodeId node, string address) =>
        new(MemberChangeKind.AddLearner, node, address) { IsLearnerAdmission = true };

    internal static MembershipChange ChangeAddress(NodeId node, string address) => new(MemberChangeKind.Readdress, node, address);

    internal bool IsLearnerAdmission { get; private init; }

    /// <summary>Queries which member is at an address. Changes nothing.</summary>
    internal static MembershipChange LookupByAddress(EndPoint address) => new(LookupByAddressKind, NodeId.None, MemberEndPoint.Format(address));

    internal static MembershipChange TransferLeadership(NodeId node) => new(LeadershipTransferKind, node);

    internal bool IsLeadershipTransfer => _kind == LeadershipTransferKind;

    internal bool IsLookupByAddress => _kind == LookupByAddressKind;

    internal bool IsForced { get; private init; }

    internal bool RequiresCaughtUpLearner { get; private init; }

    /// <summary>The kind's wire value for a leader that supports the quorum and catch-up checks.</summary>
    internal byte WireKindWithFlags => (byte)((RequiresCaughtUpLearner ? PromoteIfCaughtUpKind : (byte)_kind) | (IsForced ? ForcedFlag : 0));

    internal bool IsFormatActivation => _kind == FormatActivationKind;

    internal NodeId Node => _node;

    internal NodeId ReplacedNode => _replacedNode;

    internal MemberChangeKind Kind => _kind;

    internal string? Address => _address;

    /// <summary>Creates a change from the fields of a request. Returns null if they are invalid.</summary>
    internal static MembershipChange? FromWire(byte kind, NodeId node, string? address, NodeId replacedNode)
    {
        if (kind >= ForcedFlag)
            return FromWire((byte)(kind - ForcedFlag), node, address, replacedNode)?.Force();
        if (kind == PromoteIfCaughtUpKind)
            return node.Value >= 1 && replacedNode == NodeId.None && address is null ? PromoteIfCaughtUp(node) : null;
        MemberChangeKind changeKind = (MemberChangeKind)kind;
        if (changeKind == FormatActivationKind)
            return node == NodeId.None && replacedNode == NodeId.None && address is null ? ActivateFormat() : null;
        if (changeKind == LookupByAddressKind)
        {
            bool isValidLookup = node == NodeId.None && replacedNode == NodeId.None && address is not null && MemberAddress.IsValid(address);
            return isValidLookup ? new MembershipChange(changeKind, node, address) : null;
        }
        bool isValid = changeKind switch
        {
            MemberChangeKind.AddLearner or MemberChangeKind.Join => true,
            MemberChangeKind.AddWitness or MemberChangeKind.Readdress => address is not null,
            MemberChangeKind.Remove or LeadershipTransferKind => address is null,
            _ => false,
        };
        bool isReplacement = replacedNode != NodeId.None;
        if (!isValid || node.Value < 1 || replacedNode.Value < 0 || (isReplacement && (changeKind != MemberChangeKind.Join || address is null)))
            return null;
        return address is null || MemberAddress.IsValid(address) ? new MembershipChange(changeKind, node, address, replacedNode) : null;
    }

    /// <summary>Whether the change only adds the given node.</summary>
    internal bool IsAdditionOf(NodeId node) => _node == node && _replacedNode == NodeId.None && _address is not null
        && _kind is MemberChangeKind.Join or MemberChangeKind.AddLearner or MemberChangeKind.AddWitness;

    /// <summary>Describes the change, for logs.</summary>
    public override string ToString()
    {
        if (IsFormatActivation)
            return "ActivateFormat";
        if (IsLeadershipTransfer)
            return $"HandOver {_node}";
        string suffix = (_address is null ? "" : $" at {_address}") + (IsForced ? " by force" : "");
        return _replacedNode == NodeId.None ? $"{_kind} {_node}{suffix}" : $"{_kind} {_node}{suffix} replacing {_replacedNode}";
    }

    /// <param name="configuration">The configuration.</param>
    /// <param name="newestFormat">The newest log format that this build supports.</param>
    internal bool IsInEffect(Configuration configuration, LogFormat newestFormat)
    {
        if (IsLearnerAdmission)
            return configuration.IsMember(_node);
        if (IsFormatActivation)
            return !configuration.IsJoint && configuration.Format.IsAtLeast(newestFormat);
        if (configuration.IsJoint || (_replacedNode != NodeId.None && configuration.IsMember(_replacedNode)))
            return false;
        if (_address is not null && configuration.AddressOf(_node) != _address)
            return false;
        return _kind switch
        {
            MemberChangeKind.Remove => !configuration.IsMember(_node),
            MemberChangeKind.Join => configuration.IsVoter(_node) || configuration.Joining.Contains(_node),
            MemberChangeKind.AddLearner => configuration.IsLearner(_node) && (_address is not null || !configuration.Joining.Contains(_node)),
            MemberChangeKind.AddWitness => configuration.IsWitness(_node) && configuration.IsVoter(_node),
            _ => configuration.IsMember(_node),
        };
    }

    /// <summary>Returns why the change is invalid for the current configuration, or null if it is valid.</summary>
    internal string? FindRejectionReason(Configuration configuration)
    {
        if (IsLearnerAdmission)
            return null;
        bool isAddition = _address is not null && _kind != MemberChangeKind.Readdress;
        if (!isAddition)
            return _kind == MemberChangeKind.Remove || configuration.IsMember(_node) ? null : $"There is no member {_node}.";
        if (_node.Value < 1)
            return "A member ID must be 1 or more.";
        if (_replacedNode == _node)
            return $"Member {_node} cannot replace itself.";
        if (_replacedNode != NodeId.None && !configuration.IsMember(_replacedNode) && !configuration.IsMember(_node))
            return $"There is no member {_replacedNode} to replace.";
        if (configuration.AddressOf(_node) is { } knownAddress && knownAddress != _address)
            return $"Member {_node} already exists at {knownAddress}. Move it, or give the new member another ID.";
        foreach (NodeId member in configuration.Members())
        {
            if (member != _node && configuration.AddressOf(member) == _address)
                return $"Member {member} already has the address {_address}.";
            if (configuration.AddressOf(member) is null)
                return $"Member {member} has no recorded address, so a new member could not reach it. Set its address with MoveAsync first.";
        }
        return null;
    }

    /// <summary>Whether the change's witness has been added, and the leader will promote it once it has caught up.</summary>
    internal bool AwaitsWitness(Configuration configuration) =>
        MayJoinAsWitness && configuration.IsWitness(_node) && configuration.IsLearner(_node) && configuration.AddressOf(_node) == _address;

    internal string DescribeTimeout(Configuration configuration) =>
        IsLeadershipTransfer ? "Leadership was not transferred before the deadline."
        : AwaitsWitness(configuration)
            ? $"Witness {_node} was added, but has not caught up before the deadline, so it does not vote yet. Check its address {_address}, and "
                + "start it or remove it."
            : "The membership was not changed before the deadline.";

    private bool MayJoinAsWitness => _kind == MemberChangeKind.AddWitness && !IsForced;

    internal MemberChange[] ToMemberChanges(Configuration configuration)
    {
        // Every quorum of two voters needs the new one. If it never responded, not even its removal could be committed.
        MemberChangeKind kind = MayJoinAsWitness && configuration.Voters.Length == 1 ? MemberChangeKind.JoinAsWitness : _kind;
        MemberChange memberChange = new(kind, _node, _address);
        return _replacedNode == NodeId.None ? [memberChange] : [memberChange, new MemberChange(MemberChangeKind.Remove, _replacedNode)];
    }

    internal ChangeMode Mode => _replacedNode == NodeId.None ? ChangeMode.Automatic : ChangeMode.Joint;
}

using System.Globalization;
using System.Text;

namespace RaftKv.Raft.Membership;

/// <summary>The members of a group and their roles. A configuration is immutable and is compared by value.</summary>
/// <remarks>
/// The text form is <c>voters=(1 2 3)&amp;&amp;(1 2) learners=(4) learners_next=(5) joining=(4) witnesses=(3) incarnations=(1:77) addresses=(1:db:80)
/// format=3.1 identity=77 changed autoleave</c>. Every part except the voters is omitted if it is empty, false or the default. See Raft 6 and thesis
/// 4.3 for joint consensus, and thesis 4.2.1 for learners.
/// </remarks>
public sealed class Configuration : IEquatable<Configuration>
{
    private readonly NodeId[] _voters;
    private readonly NodeId[] _votersOutgoing;
    private readonly NodeId[] _learners;
    private readonly NodeId[] _learnersAfterJoint;
    private readonly NodeId[] _joiningMembers;
    private readonly NodeId[] _witnesses;
    private readonly MemberIncarnation[] _incarnations;
    private readonly MemberAddress[] _addresses;

    /// <summary>Creates a configuration from the given sets.</summary>
    /// <param name="voters">The voters.</param>
    /// <param name="votersOutgoing">The old voters of a joint configuration. Empty if the configuration is not joint.</param>
    /// <param name="learners">The members that receive the log but do not vote.</param>
    /// <param name="learnersNext">Outgoing voters that become learners when the joint configuration is left.</param>
    /// <param name="autoLeave">Whether the leader automatically leaves the joint configuration once it is committed.</param>
    /// <param name="joining">Learners that become voters once they have caught up.</param>
    /// <param name="witnesses">The voters and joining learners that store no payloads and never become the leader.</param>
    /// <param name="incarnations">The disk identity with which each member was admitted, where known.</param>
    /// <param name="addresses">The address of each member, where known.</param>
    /// <param name="format">The log format that the members write. The default is the first format.</param>
    /// <exception cref="ArgumentException">The sets contradict each other.</exception>
    public Configuration(
        ReadOnlySpan<NodeId> voters,
        ReadOnlySpan<NodeId> votersOutgoing = default,
        ReadOnlySpan<NodeId> learners = default,
        ReadOnlySpan<NodeId> learnersNext = default,
        bool autoLeave = false,
        ReadOnlySpan<NodeId> joining = default,
        ReadOnlySpan<NodeId> witnesses = default,
        ReadOnlySpan<MemberIncarnation> incarnations = default,
        ReadOnlySpan<MemberAddress> addresses = default,
        LogFormat format = default)
    {
        _voters = Sorted(voters);
        _votersOutgoing = Sorted(votersOutgoing);
        _learners = Sorted(learners);
        _learnersAfterJoint = Sorted(learnersNext);
        _joiningMembers = Sorted(joining);
        _witnesses = Sorted(witnesses);
        _incarnations = incarnations.ToArray();
        Array.Sort(_incarnations, (left, right) => left.Node.CompareTo(right.Node));
        _addresses = addresses.ToArray();
        Array.Sort(_addresses, (left, right) => left.Node.CompareTo(right.Node));
        AutoLeave = autoLeave;
        Format = format == default ? LogFormat.First : format;
        if (FindValidationError() is { } validationError)
            throw new ArgumentException(validationError);
    }

    /// <summary>The configuration without members.</summary>
    public static Configuration Empty { get; } = new([]);

    /// <summary>The voters, in ascending order.</summary>
    public ReadOnlySpan<NodeId> Voters => _voters;

    /// <summary>
    /// The old voters of a joint configuration, in ascending order. Decisions need a quorum of both these and <see cref="Voters"/>.
    /// </summary>
    public ReadOnlySpan<NodeId> VotersOutgoing => _votersOutgoing;

    /// <summary>The members that receive the log but do not vote, in ascending order.</summary>
    public ReadOnlySpan<NodeId> Learners => _learners;

    /// <summary>Outgoing voters that become learners when the joint configuration is left, ascending.</summary>
    public ReadOnlySpan<NodeId> LearnersNext => _learnersAfterJoint;

    /// <summary>Learners that become voters once they have caught up, ascending.</summary>
    public ReadOnlySpan<NodeId> Joining => _joiningMembers;

    /// <summary>
    /// The witnesses, including those that are still joining, in ascending order. A witness stores terms, votes and log positions but no payloads,
    /// and never becomes the leader.
    /// </summary>
    public ReadOnlySpan<NodeId> Witnesses => _witnesses;

    /// <summary>The disk identity with which each member was admitted, where known, ordered by member ID.</summary>
    public ReadOnlySpan<MemberIncarnation> Incarnations => _incarnations;

    /// <summary>The address of each member, where known, ordered by member ID.</summary>
    public ReadOnlySpan<MemberAddress> Addresses => _addresses;

    /// <summary>Whether the leader automatically leaves the joint configuration once it is committed.</summary>
    public bool AutoLeave { get; }

    /// <summary>The format of log entries, starting with the entry that contains this configuration.</summary>
    public LogFormat Format { get; }

    /// <summary>
    /// The group's permanent identity, a random number chosen by the first leader that can write it. Logs with different identities belong to
    /// different clusters.
    /// </summary>
    /// <value>
    /// The default is 0, which means not chosen yet. Only <see cref="ConfigurationCodec.IdentityFormat"/> and later formats can store an identity.
    /// </value>
    public long Identity { get; init; }

    /// <summary>
    /// Whether a member was, or may have been, added or removed since bootstrap. It is set only if the group has an <see cref="Identity"/>.
    /// </summary>
    public bool HasChanged { get; init; }

    /// <summary>Whether decisions need a quorum of both the old and the new voters.</summary>
    public bool IsJoint => _votersOutgoing.Length > 0;

    /// <summary>Creates a configuration that has only voters.</summary>
    public static Configuration Of(params ReadOnlySpan<long> voters)
    {
        NodeId[] ids = new NodeId[voters.Length];
        for (int i = 0; i < ids.Length; i++)
            ids[i] = new NodeId(voters[i]);
        return new Configuration(ids);
    }

    /// <summary>Whether a member's votes and acknowledgements count toward a quorum.</summary>
    public bool IsVoter(NodeId node) => Contains(_voters, node) || Contains(_votersOutgoing, node);

    /// <summary>Whether a member receives the log but does not vote.</summary>
    public bool IsLearner(NodeId node) => Contains(_learners, node);

    /// <summary>Whether a member is a voter without payloads.</summary>
    public bool IsWitness(NodeId node) => Contains(_witnesses, node);

    /// <summary>Returns the disk identity with which a member was admitted, or 0 if it is unknown.</summary>
    public long IncarnationOf(NodeId node)
    {
        foreach (MemberIncarnation incarnation in _incarnations)
        {
            if (incarnation.Node == node)
                return incarnation.Incarnation;
        }
        return 0;
    }

    /// <summary>Returns a member's address, or null if it is unknown.</summary>
    public string? AddressOf(NodeId node)
    {
        foreach (MemberAddress address in _addresses)
        {
            if (address.Node == node)
                return address.Address;
        }
        return null;
    }

    /// <summary>Whether a sender's disk identity matches the recorded identity. Also true if either is unknown.</summary>
    public bool Admits(NodeId node, long incarnation)
    {
        long admittedIncarnation = IncarnationOf(node);
        return admittedIncarnation == 0 || incarnation == 0 || admittedIncarnation == incarnation;
    }

    /// <summary>Whether a member receives the log.</summary>
    public bool IsMember(NodeId node) => IsVoter(node) || IsLearner(node);

    /// <summary>Returns all voters and learners, in ascending order and without duplicates.</summary>
    public NodeId[] Members()
    {
        SortedSet<NodeId> allMembers = [.. _voters];
        allMembers.UnionWith(_votersOutgoing);
        allMembers.UnionWith(_learners);
        return [.. allMembers];
    }

    /// <summary>Reads the text form.</summary>
    /// <exception cref="FormatException">The text is not a valid configuration.</exception>
    public static Configuration Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return ConfigurationParser.Parse(text);
    }

    /// <summary>The text form.</summary>
    public override string ToString()
    {
        StringBuilder text = new("voters=");
        AppendSet(text, _voters);
        if (IsJoint)
            AppendSet(text.Append("&&"), _votersOutgoing);
        if (_learners.Length > 0)
            AppendSet(text.Append(" learners="), _learners);
        if (_learnersAfterJoint.Length > 0)
            AppendSet(text.Append(" learners_next="), _learnersAfterJoint);
        if (_joiningMembers.Length > 0)
            AppendSet(text.Append(" joining="), _joiningMembers);
        if (_witnesses.Length > 0)
            AppendSet(text.Append(" witnesses="), _witnesses);
        if (_incarnations.Length > 0)
            text.Append(" incarnations=(").AppendJoin(' ', _incarnations).Append(')');
        if (_addresses.Length > 0)
            text.Append(" addresses=(").AppendJoin(' ', _addresses).Append(')');
        if (Format != LogFormat.First)
            text.Append(" format=").Append(Format);
        if (Identity != 0)
            text.Append(CultureInfo.InvariantCulture, $" identity={Identity}").Append(HasChanged ? " changed" : "");
        return text.Append(AutoLeave ? " autoleave" : "").ToString();
    }

    /// <summary>Whether all sets are equal.</summary>
    public bool Equals(Configuration? other) =>
        other is not null
        && AutoLeave == other.AutoLeave
        && Format == other.Format
        && Identity == other.Identity
        && HasChanged == other.HasChanged
        && Voters.SequenceEqual(other.Voters)
        && VotersOutgoing.SequenceEqual(other.VotersOutgoing)
        && Learners.SequenceEqual(other.Learners)
        && LearnersNext.SequenceEqual(other.LearnersNext)
        && Joining.SequenceEqual(other.Joining)
        && Witnesses.SequenceEqual(other.Witnesses)
        && Incarnations.SequenceEqual(other.Incarnations)
        && Addresses.SequenceEqual(other.Addresses);

    /// <summary>Whether the other object is an equal configuration.</summary>
    public override bool Equals(object? obj) => Equals(obj as Configuration);

    /// <summary>Returns a hash code that is the same on every platform.</summary>
    public override int GetHashCode()
    {
        long hash = AutoLeave ? 7 : 3;
        foreach (NodeId[] set in MemberSets)
        {
            foreach (NodeId node in set)
                hash = unchecked((hash ^ node.Value) * 0x100000001B3);
            hash = unchecked((hash ^ -1) * 0x100000001B3);
        }
        return (int)(hash ^ (hash >> 32));
    }

    private NodeId[][] MemberSets => [_voters, _votersOutgoing, _learners, _learnersAfterJoint, _joiningMembers, _witnesses];

    private string? FindValidationError() => FindErrorWithinMemberSets() ?? FindErrorBetweenMemberSets();

    private string? FindErrorWithinMemberSets()
    {
        foreach (NodeId[] set in MemberSets)
        {
            if (set.Length > 0 && set[0].Value < 1)
                return "A member's ID must be at least 1.";
            for (int i = 1; i < set.Length; i++)
            {
                if (set[i] == set[i - 1])
                    return $"Member {set[i]} is listed twice in the same member set.";
            }
        }
        for (int i = 0; i < _incarnations.Length; i++)
        {
            if (!IsMember(_incarnations[i].Node) || (i > 0 && _incarnations[i].Node == _incarnations[i - 1].Node))
                return $"An incarnation is specified for node {_incarnations[i].Node} more than once, or that node is not a member.";
        }
        for (int i = 0; i < _addresses.Length; i++)
        {
            if (!IsMember(_addresses[i].Node) || (i > 0 && _addresses[i].Node == _addresses[i - 1].Node))
                return $"An address is specified for node {_addresses[i].Node} more than once, or that node is not a member.";
            if (!MemberAddress.IsValid(_addresses[i].Address))
                return $"The address of {_addresses[i].Node} is not valid.";
        }
        return null;
    }

    private string? FindErrorBetweenMemberSets()
    {
        if (!Format.IsValid)
            return $"{Format} is not a valid format.";
        if (_voters.Length == 0 && (IsJoint || _learners.Length > 0 || AutoLeave))
            return "A group must have at least one voter.";
        foreach (NodeId learner in _learners)
        {
            if (IsVoter(learner))
                return $"Member {learner} cannot be both a voter and a learner.";
        }
        foreach (NodeId learnerAfterJoint in _learnersAfterJoint)
        {
            if (!Contains(_votersOutgoing, learnerAfterJoint) || Contains(_voters, learnerAfterJoint))
                return $"Member {learnerAfterJoint} can become a learner only if it is an outgoing voter and not an incoming one.";
        }
        foreach (NodeId joiningMember in _joiningMembers)
        {
            if (!Contains(_learners, joiningMember))
                return $"Member {joiningMember} is marked as joining, but is not a learner.";
        }
        foreach (NodeId witness in _witnesses)
        {
            if (!IsVoter(witness) && !Contains(_joiningMembers, witness))
                return $"Member {witness} can be a witness only if it is a voter or about to become one.";
        }
        if (_voters.Length > 0 && _voters.All(voter => Contains(_witnesses, voter)))
            return "A group must have at least one voter that is not a witness, because witnesses store no data.";
        return AutoLeave && !IsJoint ? "Auto-leave is set, but the configuration is not a joint configuration." : null;
    }

    private static NodeId[] Sorted(ReadOnlySpan<NodeId> nodes)
    {
        NodeId[] sortedNodes = nodes.ToArray();
        Array.Sort(sortedNodes);
        return sortedNodes;
    }

    private static bool Contains(NodeId[] sortedNodes, NodeId node) => sortedNodes.AsSpan().Contains(node);

    private static void AppendSet(StringBuilder text, NodeId[] set)
    {
        text.Append('(');
        for (int i = 0; i < set.Length; i++)
            text.Append(i == 0 ? "" : " ").Append(set[i].Value.ToString(CultureInfo.InvariantCulture));
        text.Append(')');
    }
}

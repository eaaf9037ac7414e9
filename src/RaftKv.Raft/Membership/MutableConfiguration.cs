namespace RaftKv.Raft.Membership;

/// <summary>A mutable copy of a configuration, used to apply changes.</summary>
internal sealed class MutableConfiguration
{
    private readonly SortedSet<NodeId> _voters;
    private readonly SortedSet<NodeId> _outgoingVoters;
    private readonly SortedSet<NodeId> _learners;
    private readonly SortedSet<NodeId> _learnersAfterJoint;
    private readonly SortedSet<NodeId> _joiningMembers;
    private readonly SortedSet<NodeId> _witnesses;
    private readonly SortedList<NodeId, long> _incarnations = [];
    private readonly SortedList<NodeId, string> _addresses = [];
    private readonly NodeId[] _originalMembers;
    private LogFormat _format;
    private long _groupIdentity;
    private bool _hasChangedSinceBootstrap;

    public MutableConfiguration(Configuration configuration)
    {
        (_format, _groupIdentity, _hasChangedSinceBootstrap) = (configuration.Format, configuration.Identity, configuration.HasChanged);
        _originalMembers = configuration.Members();
        _voters = [.. configuration.Voters];
        _outgoingVoters = [.. configuration.VotersOutgoing];
        _learners = [.. configuration.Learners];
        _learnersAfterJoint = [.. configuration.LearnersNext];
        _joiningMembers = [.. configuration.Joining];
        _witnesses = [.. configuration.Witnesses];
        foreach (MemberIncarnation incarnation in configuration.Incarnations)
            _incarnations.Add(incarnation.Node, incarnation.Incarnation);
        foreach (MemberAddress address in configuration.Addresses)
            _addresses.Add(address.Node, address.Address);
    }

    public int VoterCount => _voters.Count;

    public bool IsMember(NodeId node) => _voters.Contains(node) || _outgoingVoters.Contains(node) || _learners.Contains(node);

    public bool IsWitness(NodeId node) => _witnesses.Contains(node);

    public bool HasNonWitnessVoter => !_voters.IsSubsetOf(_witnesses);

    public void Apply(MemberChange change)
    {
        if (change.Address is { } address)
            _addresses[change.Node] = address;
        switch (change.Kind)
        {
            case MemberChangeKind.AddVoter:
                MakeVoter(change.Node);
                _witnesses.Remove(change.Node);
                break;
            case MemberChangeKind.AddWitness:
                MakeVoter(change.Node);
                _witnesses.Add(change.Node);
                break;
            case MemberChangeKind.AddLearner:
                MakeLearner(change.Node);
                break;
            case MemberChangeKind.Join when !_voters.Contains(change.Node):
                MakeLearner(change.Node);
                if (_learners.Contains(change.Node))
                    _joiningMembers.Add(change.Node);
                break;
            case MemberChangeKind.JoinAsWitness:
                Apply(change with { Kind = MemberChangeKind.Join });
                _witnesses.Add(change.Node);
                break;
            case MemberChangeKind.Remove:
                Remove(change.Node);
                break;
            default:
                break;
        }
    }

    public void SetIncarnation(NodeId node, long incarnation) => _incarnations[node] = incarnation;

    /// <summary>
    /// Records a member's new disk, and takes its vote until it has caught up. Each set of voters loses at most this member, so the old and new
    /// quorums overlap in a joint configuration too (thesis 4.1). An outgoing voter is demoted or removed early.
    /// </summary>
    public void ReadmitWithNewDisk(NodeId node, long incarnation)
    {
        _outgoingVoters.Remove(node);
        if (_voters.Remove(node))
            Apply(new MemberChange(MemberChangeKind.Join, node));
        else if (_learnersAfterJoint.Contains(node))
            MakeLearner(node);
        SetIncarnation(node, incarnation);
    }

    public void SetFormat(LogFormat format) => _format = format;

    public void SetGroupIdentity(long identity, bool hasChangedSinceBootstrap) =>
        (_groupIdentity, _hasChangedSinceBootstrap) = (identity, hasChangedSinceBootstrap);

    public void EnterJoint() => _outgoingVoters.UnionWith(_voters);

    public void LeaveJoint()
    {
        _learners.UnionWith(_learnersAfterJoint);
        _learnersAfterJoint.Clear();
        _outgoingVoters.Clear();
    }

    public Configuration ToConfiguration(bool autoLeave)
    {
        _joiningMembers.IntersectWith(_learners);
        _witnesses.RemoveWhere(node => !_voters.Contains(node) && !_outgoingVoters.Contains(node) && !_joiningMembers.Contains(node));
        List<MemberIncarnation> incarnations = [];
        foreach ((NodeId node, long incarnation) in _incarnations)
        {
            if (IsMember(node))
                incarnations.Add(new MemberIncarnation(node, incarnation));
        }
        MemberAddress[] addresses =
            [.. _addresses.Where(pair => IsMember(pair.Key)).Select(pair => new MemberAddress(pair.Key, pair.Value))];
        SortedSet<NodeId> members = [.. _voters, .. _outgoingVoters, .. _learners];
        return new Configuration(
            [.. _voters], [.. _outgoingVoters], [.. _learners], [.. _learnersAfterJoint], autoLeave, [.. _joiningMembers], [.. _witnesses],
            [.. incarnations], addresses, _format)
        {
            Identity = _groupIdentity,
            HasChanged = _groupIdentity != 0 && (_hasChangedSinceBootstrap || !members.SetEquals(_originalMembers)),
        };
    }

    public int CountChangedVoters(ReadOnlySpan<NodeId> previousVoters)
    {
        SortedSet<NodeId> changedVoters = [.. previousVoters];
        changedVoters.SymmetricExceptWith(_voters);
        return changedVoters.Count;
    }

    private void MakeVoter(NodeId node)
    {
        _learners.Remove(node);
        _learnersAfterJoint.Remove(node);
        _voters.Add(node);
    }

    // Makes a member a learner. An outgoing voter still votes and cannot be both, so it becomes a learner when the joint configuration is left.
    private void MakeLearner(NodeId node)
    {
        if (_learners.Contains(node))
        {
            _joiningMembers.Remove(node);
            return;
        }
        Remove(node);
        if (_outgoingVoters.Contains(node))
            _learnersAfterJoint.Add(node);
        else
            _learners.Add(node);
    }

    private void Remove(NodeId node)
    {
        _voters.Remove(node);
        _learners.Remove(node);
        _learnersAfterJoint.Remove(node);
    }
}

using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>Tracks which clusters this process's data directory belongs to, based on its groups' committed configurations.</summary>
/// <remarks>
/// Two members with different identities for one group belong to different clusters. A member that has committed data but no identity is accepted
/// only if the configuration records it with the same incarnation, because an identity is generated only after all members are recorded
/// (<see cref="RaftOptions.GroupIdentity"/>). A member without data may be new, or may have lost its disk.
/// </remarks>
internal sealed class ClusterIdentityTracker(NodeId self, string clusterId, long processInstanceId, ClusterConflictReporter? conflictReporter = null)
    : IClusterIdentityTracker
{
    // Bounds the memory that a sender with many node IDs can use. The oldest statement is dropped first.
    private const int StatementsMax = 1024;

    private readonly Lock _lock = new();
    private readonly SortedList<GroupId, GroupConfigurationAndIdentity> _groups = [];

    // Includes removed members, because they must be able to connect to learn of their removal.
    private readonly HashSet<(GroupId Group, MemberIncarnation Disk)> _incarnationsEverAdmitted = [];

    // Members that have reported that they have a group's data, until the group's driver collects them.
    private readonly Dictionary<GroupId, HashSet<NodeId>> _membersWithData = [];

    // Initial members that accept connections but have not yet reported whether they have a group's data.
    private readonly HashSet<NodeId> _membersWithPendingHandshake = [];

    private readonly OrderedDictionary<NodeId, MemberIdentityInfo> _acceptedStatements = [];
    private readonly TaskCompletionSource _dialedByMemberWithData = new();
    private Action? _onClaimedByOtherCluster;
    private long _lastStatementSequence;

    /// <summary>Completes when a member that has a cluster's data connects in order to send messages to this member.</summary>
    public Task WhenDialedByMemberWithData => _dialedByMemberWithData.Task;

    /// <summary>Whether this member leads group 0.</summary>
    public Func<bool> IsLeader { private get; init; } = static () => false;

    /// <summary>
    /// Called once, if this member is alone in its cluster, and the leader of another cluster has it on record. Only a leader counts, because it has
    /// a quorum. A stray or cloned member has none.
    /// </summary>
    public Action OnClaimedByOtherCluster { set => _onClaimedByOtherCluster = value; }

    /// <summary>The origins of this host and its peers. Without it, the digest in statements is 0.</summary>
    public PeerOriginTable? PeerOrigins { private get; init; }

    public string? ExistingClusterMessage
    {
        get
        {
            lock (_lock)
                return _groups.Values.Any(group => group.Incarnation != 0) ? $"member {self} holds the data of the cluster {clusterId}" : null;
        }
    }

    public bool HasClusterIdentity
    {
        get
        {
            lock (_lock)
                return _groups.Values.Any(static group => group.Identity != 0);
        }
    }

    public Action OnIdentityChanged { private get; set; } = static () => { };

    /// <summary>Called when a new configuration takes effect in a group, committed or not.</summary>
    public void OnConfigurationChanged(GroupId group, Configuration currentConfiguration)
    {
        lock (_lock)
        {
            _groups[group] = _groups.GetValueOrDefault(group) with { CurrentConfiguration = currentConfiguration };
            foreach (MemberIncarnation incarnation in currentConfiguration.Incarnations)
                _incarnationsEverAdmitted.Add((group, incarnation));
        }
    }

    /// <summary>Called when a group's configuration is known to be committed.</summary>
    /// <param name="group">The group.</param>
    /// <param name="committedConfiguration">The configuration.</param>
    /// <param name="incarnation">This member's incarnation in the group.</param>
    /// <param name="identityOverride">The identity that applies instead of the configuration's (<see cref="Start.JoinedClusterMarkers"/>).</param>
    public void OnConfigurationCommitted(GroupId group, Configuration committedConfiguration, long incarnation, long? identityOverride = null)
    {
        long identity = identityOverride ?? committedConfiguration.Identity;
        GroupConfigurationAndIdentity previousInfo;
        lock (_lock)
        {
            previousInfo = _groups.GetValueOrDefault(group);
            _groups[group] = previousInfo with { Identity = identity, Incarnation = incarnation };
        }
        if (previousInfo.Incarnation == 0 || previousInfo.Identity != identity)
            OnIdentityChanged();
    }

    /// <summary>Whether a committed configuration of a group has an identity.</summary>
    public bool HasCommittedIdentity(GroupId group)
    {
        lock (_lock)
            return _groups.GetValueOrDefault(group).Identity != 0;
    }

    /// <summary>Returns the identity that an accepted member has stated for a group, or else this member's own. 0 if neither is known.</summary>
    public long IdentityAccordingTo(NodeId member, GroupId group)
    {
        lock (_lock)
        {
            long statedIdentity = _acceptedStatements.GetValueOrDefault(member)?.Groups.FirstOrDefault(row => row.Group == group).Identity ?? 0;
            return statedIdentity != 0 ? statedIdentity : _groups.GetValueOrDefault(group).Identity;
        }
    }

    /// <summary>Keeps a member's accepted statement for <see cref="IdentityAccordingTo"/>.</summary>
    public void RecordStatement(NodeId member, MemberIdentityInfo identityInfo)
    {
        // An open connection's statement is checked repeatedly, and may date from when the member was empty.
        if (identityInfo.Groups.Count == 0)
            return;
        lock (_lock)
        {
            if (identityInfo.IsOlderThan(_acceptedStatements.GetValueOrDefault(member)))
                return;
            if (!_acceptedStatements.Remove(member) && _acceptedStatements.Count == StatementsMax)
                _acceptedStatements.RemoveAt(0);
            _acceptedStatements.Add(member, identityInfo);
        }
    }

    /// <summary>Called when a group no longer runs on this host.</summary>
    public void RemoveGroup(GroupId group)
    {
        lock (_lock)
        {
            _groups.Remove(group);
            _membersWithData.Remove(group);
        }
    }

    /// <summary>Returns the members that have reported since the last call that they have a group's data.</summary>
    public IReadOnlyCollection<NodeId> TakeMembersWithData(GroupId group)
    {
        lock (_lock)
            return _membersWithData.Remove(group, out HashSet<NodeId>? membersWithData) ? membersWithData : [];
    }

    public void RecordHandshakeResponse(NodeId member, MemberIdentityInfo? identityInfo, bool hasCluster)
    {
        lock (_lock)
        {
            foreach (GroupId group in hasCluster ? _groups.Keys : identityInfo?.Groups.Select(reportedGroup => reportedGroup.Group) ?? [])
            {
                // Only initial members need this, and only until they have committed data.
                if (!_groups.TryGetValue(group, out GroupConfigurationAndIdentity localGroup) || localGroup.Incarnation != 0
                    || !localGroup.HasMember(member))
                    continue;
                if (!_membersWithData.TryGetValue(group, out HashSet<NodeId>? membersWithData))
                    _membersWithData.Add(group, membersWithData = []);
                membersWithData.Add(member);
            }
        }
    }

    public void RecordOriginsDigest(NodeId member, MemberIdentityInfo? identityInfo) => PeerOrigins?.Record(member, identityInfo);

    public void RecordClosedPort(NodeId member) => PeerOrigins?.SetAbsent(member, isAbsent: true);

    /// <summary>Sends the peers a statement with the new digest.</summary>
    public void OnOriginChanged() => OnIdentityChanged();

    public void RecordHello(MemberIdentityInfo? identityInfo)
    {
        if (identityInfo?.Groups.Any(reportedGroup => reportedGroup.Group == default) == true)
            _dialedByMemberWithData.TrySetResult();
    }

    /// <inheritdoc cref="Driver.IDriverHost.IsAwaitingHasDataReport"/>
    public bool IsAwaitingHasDataReport(NodeId member, GroupId group)
    {
        // A host's handshakes can precede the start of a group. Such a statement is no proof, because the member may have forgotten the group since.
        lock (_lock)
        {
            return _membersWithPendingHandshake.Contains(member)
                || _acceptedStatements.GetValueOrDefault(member)?.Groups.Any(row => row.Group == group) == true;
        }
    }

    public void SetHandshakePending(NodeId member, bool isPending)
    {
        lock (_lock)
        {
            if (isPending && _groups.Values.Any(localGroup => localGroup.Incarnation == 0 && localGroup.HasMember(member)))
                _membersWithPendingHandshake.Add(member);
            else
                _membersWithPendingHandshake.Remove(member);
        }
    }

    public void ReportDuplicateMemberId(string details) => conflictReporter?.ReportDuplicateMemberId(details, wasFoundByProbe: false);

    public MemberIdentityInfo GetOwnIdentityToSend(NodeId to)
    {
        lock (_lock)
        {
            List<GroupIdentityInfo> extraRows = [];
            if (_groups.GetValueOrDefault(default).CurrentConfiguration?.IncarnationOf(to) is { } recordedIncarnation and not 0 && IsLeader())
                extraRows.Add(new LeaderClaim(to, recordedIncarnation).EncodeAsGroupIdentity());
            if (conflictReporter?.LocalDataAgeAndRevision is { } ageAndRevision)
                extraRows.Add(ageAndRevision.EncodeAsGroupIdentity());
            GroupIdentityInfo[] groups =
            [
                .. _groups.Where(pair => pair.Value.Incarnation != 0).OrderBy(pair => !pair.Value.HasMember(to)).Take(
                    MemberIdentityInfo.GroupsPerHandshakeMax - extraRows.Count)
                    .Select(pair => new GroupIdentityInfo(pair.Key, pair.Value.Identity, pair.Value.Incarnation)),
            ];
            // Omit the extra rows if there are no groups, because a statement without rows means that the directory is empty.
            return new MemberIdentityInfo(processInstanceId, groups.Length == 0 ? [] : [.. groups, .. extraRows])
            {
                OriginsDigest = PeerOrigins?.OwnDigest ?? 0,
                Sequence = ++_lastStatementSequence,
            };
        }
    }

    public string? FindClusterMismatch(NodeId member, MemberIdentityInfo? identityInfo, bool allowsEmptyNonMember = false)
    {
        if (identityInfo is null)
            return null;
        string? mismatch = CompareStatement(member, identityInfo, allowsEmptyNonMember);
        if (mismatch is null)
            RecordStatement(member, identityInfo);
        return mismatch;
    }

    private string? CompareStatement(NodeId member, MemberIdentityInfo identityInfo, bool allowsEmptyNonMember)
    {
        string? mismatch = null;
        bool isSoleMember;
        lock (_lock)
        {
            if (identityInfo.Groups.Count == 0)
                return allowsEmptyNonMember || AcceptsEmptyMember(member) ? null : DescribeEmptyNonMember(member);
            foreach (GroupIdentityInfo reportedGroup in identityInfo.Groups)
            {
                if (!_groups.TryGetValue(reportedGroup.Group, out GroupConfigurationAndIdentity localGroup) || localGroup.Identity == 0)
                    continue;
                // One shared identity proves that the directories belong to the same cluster, whatever happened to other groups.
                if (reportedGroup.Identity == localGroup.Identity)
                    return null;
                if (IdentityConflictDetector.AreDifferentClusters(reportedGroup.Identity, localGroup.Identity))
                    mismatch ??= IdentityConflictDetector.DescribeClusterMismatch(
                        clusterId, (member, reportedGroup.Identity), (self, localGroup.Identity));
                else if (!IsKnownIncarnation(localGroup, member, reportedGroup))
                    mismatch ??= DescribeUnknownHistory(member, reportedGroup.Group);
            }
            isSoleMember = _groups.GetValueOrDefault(default).CurrentConfiguration?.Members() is [var onlyMember] && onlyMember == self;
        }
        if (mismatch is null)
            return null;
        string? report = conflictReporter?.ReportClusterMismatch(member, mismatch, MemberDataAgeAndRevision.FromIdentityInfo(identityInfo));
        if (isSoleMember && LeaderClaim.Claims(identityInfo, self))
            Interlocked.Exchange(ref _onClaimedByOtherCluster, null)?.Invoke();
        return report ?? mismatch;
    }

    // Also accepts a member that is being added, which is recorded without an incarnation.
    private bool IsKnownIncarnation(GroupConfigurationAndIdentity localGroup, NodeId member, GroupIdentityInfo reportedGroup) =>
        (localGroup.HasMember(member) && localGroup.CurrentConfiguration!.IncarnationOf(member) == 0)
        || _incarnationsEverAdmitted.Contains((reportedGroup.Group, new MemberIncarnation(member, reportedGroup.Incarnation)));

    // Until an identity exists, any empty member is accepted: a late initial member cannot be distinguished from a member of another cluster.
    private bool AcceptsEmptyMember(NodeId member)
    {
        bool hasClusterIdentity = false;
        foreach (GroupConfigurationAndIdentity group in _groups.Values)
        {
            if (group.HasMember(member))
                return true;
            hasClusterIdentity |= group.Identity != 0;
        }
        return !hasClusterIdentity;
    }

    private string DescribeEmptyNonMember(NodeId member) =>
        $"member {member} has an empty data directory and does not belong to the cluster {clusterId} of member {self}; "
        + "add it with ClusterMembers.AddAsync, or start it with JoinThrough instead of Members";

    private string DescribeUnknownHistory(NodeId member, GroupId group) =>
        $"the data directory of member {member} holds a history of group {group} that is not known in the cluster {clusterId} of member {self}";

    // The current configuration, and the committed identity and incarnation. Disk is 0 until a configuration is committed.
    private readonly record struct GroupConfigurationAndIdentity(Configuration? CurrentConfiguration, long Identity, long Incarnation)
    {
        public bool HasMember(NodeId member) => CurrentConfiguration?.IsMember(member) == true;
    }
}

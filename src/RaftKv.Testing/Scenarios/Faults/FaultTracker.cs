using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>
/// Tracks the injected damage and the cluster's membership. It refuses any damage or membership change that would leave no intact quorum. So any data
/// loss in a run is a bug.
/// </summary>
/// <remarks>
/// The membership is known only while it is settled: the latest leader has committed its whole log, including an entry of its own term. From a
/// requested change until the membership settles again, the quorum is unclear, so damage is limited to what the smaller set of voters
/// tolerates. With <c>Peers</c>, any replica may become a voter at any time, so damage is limited to what any set of voters tolerates.
/// </remarks>
internal sealed class FaultTracker
{
    private readonly SimulatedCluster _cluster;
    private readonly bool _supportsSnapshots;
    private readonly bool _comparesStates;

    // The damaged members, each with whether its disk was replaced afterwards.
    private readonly SortedDictionary<NodeId, bool> _damagedMembers = [];
    private readonly HashSet<NodeId> _membersWithLostDisk = [];

    // The members whose state machine applied a corrupted command, each with the first such index.
    private readonly SortedDictionary<NodeId, LogIndex> _divergenceIndexByMember = [];

    // The members that are fetching a snapshot from a member whose state has diverged.
    private readonly SortedSet<NodeId> _membersFetchingDivergedState = [];
    private readonly SortedDictionary<NodeId, long> _divergenceChangeCounts = [];
    private readonly SortedSet<NodeId> _membersRequestedForRemoval = [];
    private readonly SortedSet<NodeId> _pastAndPresentMembers = [];
    private readonly List<(SimulatedMembership Request, SimulatedNode Node, long Boot)> _pendingMembershipChanges = [];

    // The members whose incarnation is in every voter's configuration, so that a replaced disk is detected.
    private readonly SortedSet<NodeId> _membersWithRecordedIncarnation = [];
    private Configuration _settledConfig;
    private Configuration _latestConfig;
    private bool _isMembershipChanging;
    private int _voterCountMinDuringChange;

    public FaultTracker(SimulatedCluster cluster)
    {
        _cluster = cluster;
        _supportsSnapshots = cluster.Nodes[0].Machine is ISnapshotMachine;
        _comparesStates = _supportsSnapshots && cluster.Nodes[0].Machine is IAttestedMachine && cluster.Options.AttestationTicks > 0;
        _settledConfig = _latestConfig = new Configuration([.. cluster.Nodes.Select(node => node.Id)]);
        if (UsesPeers)
            (_settledConfig, _latestConfig, _isMembershipChanging) = (Configuration.Empty, Configuration.Empty, true);
        _pastAndPresentMembers.UnionWith(_settledConfig.Members());
        cluster.OnMembershipDecided = () => _isMembershipChanging = true;
    }

    /// <summary>
    /// Whether a disk may be lost before every voter has recorded its identity, and more than one member may be damaged during a membership change.
    /// </summary>
    public bool AllowsUnsettledDamage { get; init; }

    /// <summary>Whether the cluster changes its members automatically.</summary>
    public bool UsesPeers => _cluster.Options.Peers is not null;

    /// <summary>The members whose stored state was damaged or lost. They may refuse to work, but must never give wrong results.</summary>
    public IReadOnlyCollection<NodeId> DamagedMembers => _damagedMembers.Keys;

    /// <summary>Whether a member's stored state was damaged or lost, and the cluster has not accepted a new disk for it since.</summary>
    public bool IsDamaged(NodeId member) => _damagedMembers.ContainsKey(member) || _divergenceIndexByMember.ContainsKey(member);

    /// <summary>Whether the files on a member's current disk are damaged. A replacement disk starts out undamaged.</summary>
    public bool AreFilesDamaged(NodeId member) =>
        (_damagedMembers.TryGetValue(member, out bool isDiskReplaced) && !isDiskReplaced) || _divergenceIndexByMember.ContainsKey(member);

    /// <summary>Whether a member's state has diverged through a corrupted command, and has not been repaired.</summary>
    public bool IsDiverged(NodeId member) => _divergenceIndexByMember.ContainsKey(member);

    /// <summary>Whether any member's state has diverged.</summary>
    public bool IsAnyMemberDiverged => _divergenceIndexByMember.Count > 0;

    /// <summary>How often a member's state has diverged or been repaired.</summary>
    public long DivergenceChangeCount(NodeId member) => _divergenceChangeCounts.GetValueOrDefault(member);

    /// <summary>
    /// Whether so many voters have ever diverged or been damaged that no majority may agree on the digest of a slice of the state. Repaired members
    /// count too, because a member's old digest stays in effect until its next digest arrives.
    /// </summary>
    public bool MayLackDigestMajority
    {
        get
        {
            // During a membership change, the leader's configuration is newer than the settled one.
            Configuration currentConfig = _cluster.Leader?.Driver?.Status.Configuration ?? _settledConfig;
            return _divergenceChangeCounts.Keys.Union(_damagedMembers.Keys).Count(
                member => _settledConfig.IsVoter(member) || currentConfig.IsVoter(member))
                > (Math.Min(_settledConfig.Voters.Length, currentConfig.Voters.Length) - 1) / 2;
        }
    }

    /// <summary>Whether a member's disk was replaced, and not all voters know the new one yet.</summary>
    public bool IsAwaitingReadmission(NodeId member) => _damagedMembers.GetValueOrDefault(member);

    /// <summary>Like <c>IsAwaitingReadmission</c>, but also true if the new disk was damaged afterwards.</summary>
    public bool HasLostDisk(NodeId member) => _membersWithLostDisk.Contains(member);

    /// <summary>The members whose disks were replaced, and whose new disks the cluster has not accepted yet.</summary>
    public IEnumerable<NodeId> MembersAwaitingReadmission => _damagedMembers.Where(member => member.Value).Select(member => member.Key)
        .Where(member => _settledConfig.IncarnationOf(member) != _cluster.Node(member).DiskIncarnation);

    /// <summary>Whether a membership change may be in progress.</summary>
    public bool IsMembershipChanging
    {
        get
        {
            RefreshFromLeaderStatus();
            return _isMembershipChanging;
        }
    }

    /// <summary>
    /// Whether a quorum of the initial members may be empty, because they lost their disks or were removed before they had data. With their old
    /// settings, they could bootstrap a second cluster, so a member that loses its disk now must be set to join.
    /// </summary>
    public bool MayInitialMembersBootstrapAgain => _cluster.Options.Members > 1 && 2 * _cluster.Nodes.Take(_cluster.Options.Members).Count(
        node => _membersWithLostDisk.Contains(node.Id) || !(AllowsUnsettledDamage || _membersWithRecordedIncarnation.Contains(node.Id)))
        > _cluster.Options.Members;

    /// <summary>
    /// The quorum that must stay available while all other members are stopped. The state of its members must not be corrupted in the meantime.
    /// </summary>
    public IReadOnlyList<NodeId> ProtectedQuorum { get; set; } = [];

    /// <summary>A description of the damage.</summary>
    public string DamageDescription => string.Join(' ', _damagedMembers.Select(member => $"{member.Key}{(member.Value ? " (new disk)" : "")}")
        .Concat(_divergenceIndexByMember.Select(member => $"{member.Key} (distorted at {member.Value})")));

    /// <summary>Whether a node is a member in the last settled configuration.</summary>
    public bool IsMember(NodeId node) => _settledConfig.IsMember(node);

    /// <summary>Whether a node is a voter in the last settled configuration.</summary>
    public bool IsVoter(NodeId node) => _settledConfig.IsVoter(node);

    /// <summary>Whether a member's removal was ever requested.</summary>
    public bool WasRemovalRequested(NodeId node) => _membersRequestedForRemoval.Contains(node);

    /// <summary>
    /// Whether a node was a member in any settled configuration. A node whose addition was overwritten in the log may wrongly believe that it was.
    /// </summary>
    public bool WasEverMember(NodeId node) => _pastAndPresentMembers.Contains(node);

    /// <summary>The number of voters in the last settled configuration.</summary>
    public int VoterCount => _settledConfig.Voters.Length;

    /// <summary>Marks a member as damaged, provided that an undamaged quorum remains.</summary>
    public bool TryMarkDamaged(NodeId member)
    {
        bool isTolerated = IsDamageTolerated(member);
        if (isTolerated)
            _damagedMembers[member] = false;
        return isTolerated;
    }

    /// <summary>
    /// Records that a member applies a corrupted command. This is allowed only if the members eventually compare their states, and a quorum keeps the
    /// correct state.
    /// </summary>
    public bool TryMarkDiverged(NodeId member, LogIndex index)
    {
        bool isDetectable = _comparesStates
            && _cluster.Nodes.Any(node => SimulatedBuildCatalog.SupportsStateComparison(node.Formats.Max.Library));
        if (!isDetectable || ProtectedQuorum.Contains(member) || !IsDamageTolerated(member))
            return false;
        if (_divergenceIndexByMember.TryAdd(member, index))
            RecordDivergenceChange(member);
        return true;
    }

    /// <summary>Whether a member may send its snapshot to another. A snapshot of a diverged state makes its receiver diverge too.</summary>
    public bool MaySendSnapshot(NodeId from, NodeId to)
    {
        if (!_divergenceIndexByMember.TryGetValue(from, out LogIndex index))
            _membersFetchingDivergedState.Remove(to);
        else if (TryMarkDiverged(to, index))
            _membersFetchingDivergedState.Add(to);
        else
            return false;
        return true;
    }

    /// <summary>Records that a member has installed another member's snapshot.</summary>
    public void OnSnapshotInstalled(NodeId member)
    {
        if (!_membersFetchingDivergedState.Remove(member))
            MarkDivergenceRepaired(member);
    }

    /// <summary>
    /// Records that a member restarted from its last checkpoint. Replaying the log undoes any corruption after that checkpoint.
    /// </summary>
    public void OnRestarted(SimulatedNode node)
    {
        _membersFetchingDivergedState.Remove(node.Id);
        if (_divergenceIndexByMember.TryGetValue(node.Id, out LogIndex index) && node.Machine!.Applied.Index < index)
            MarkDivergenceRepaired(node.Id);
    }

    /// <summary>
    /// Marks a member's disk as lost. As for damage, an intact quorum must remain. Without <see cref="AllowsUnsettledDamage"/>, every
    /// voter must also have recorded the member's incarnation. The state machine must support snapshots, because the log may no longer begin at its
    /// first entry.
    /// </summary>
    public bool TryMarkWiped(SimulatedNode node)
    {
        RefreshFromLeaderStatus();
        if (!_supportsSnapshots || !(AllowsUnsettledDamage || _membersWithRecordedIncarnation.Contains(node.Id)) || !TryMarkDamaged(node.Id))
            return false;
        _damagedMembers[node.Id] = true;
        _membersWithLostDisk.Add(node.Id);
        MarkDivergenceRepaired(node.Id);
        return true;
    }

    /// <summary>With <c>Peers</c>, marks a replica as gone with its volume. It counts as damaged until the cluster has removed it.</summary>
    public bool TryMarkRetired(SimulatedNode node)
    {
        RefreshFromLeaderStatus();
        bool hasLeft = !_isMembershipChanging && WasEverMember(node.Id) && !IsMember(node.Id);
        if (!hasLeft && !IsDamageTolerated(node.Id))
            return false;
        MarkRetired(node);
        return true;
    }

    /// <summary>Like <see cref="TryMarkRetired"/>, for a replica whose graceful shutdown has promised that the cluster does not need it.</summary>
    public void MarkRetired(SimulatedNode node)
    {
        _damagedMembers[node.Id] = true;
        MarkDivergenceRepaired(node.Id);
    }

    /// <summary>Whether a voter may be removed. The remaining voters must tolerate the damage among them.</summary>
    /// <param name="member">The voter.</param>
    /// <param name="isReplaced">
    /// Whether a new member replaces the voter. Otherwise the cluster may shrink to at most one voter below its initial size.
    /// </param>
    public bool MayRemoveVoter(NodeId member, bool isReplaced)
    {
        RefreshFromLeaderStatus();
        int votersMin = Math.Max(1, isReplaced ? 1 : _cluster.Options.Members - 1);
        if (_isMembershipChanging || !_settledConfig.IsVoter(member) || _settledConfig.Voters.Length <= votersMin
            || (isReplaced && !_supportsSnapshots))
            return false;
        NodeId[] remainingVoters = [.. _settledConfig.Voters.ToArray().Where(voter => voter != member)];
        return HasIntactQuorum(remainingVoters, NodeId.None);
    }

    /// <summary>Whether a node is a learner in the last settled configuration.</summary>
    public bool IsLearner(NodeId node) => _settledConfig.IsLearner(node);

    /// <summary>Whether a member may be added. That requires snapshots, because the start of the log may be gone.</summary>
    public bool MayAddMember() => _supportsSnapshots && !IsMembershipChanging;

    /// <summary>Records that a membership change was requested.</summary>
    public void OnMembershipChangeRequested(SimulatedMembership change, SimulatedNode node, NodeId leavingMember, bool removesVoter = false)
    {
        _isMembershipChanging = true;
        // A replacement lacks a voter until the new member has caught up, so three voters then tolerate no further damage.
        _voterCountMinDuringChange = VoterCount - (removesVoter || IsVoter(leavingMember) ? 1 : 0);
        _pendingMembershipChanges.Add((change, node, node.BootNumber));
        if (leavingMember != NodeId.None)
            _membersRequestedForRemoval.Add(leavingMember);
    }

    /// <summary>Updates the settled configuration and the damage records from the leader's status.</summary>
    public void RefreshFromLeaderStatus()
    {
        _pendingMembershipChanges.RemoveAll(change => change.Request.IsOver || change.Node.BootNumber != change.Boot);
        if (_pendingMembershipChanges.Count > 0 || _cluster.Leader is not { IsWorking: true, IsPaused: false } leader)
            return;
        RaftStatus status = leader.Driver!.Status;
        Configuration config = _latestConfig = status.Configuration;
        // Also check the leader's own disk, because a slow leader can commit with its followers' acknowledgements alone.
        bool isConfigOnAllVoters = LogIndex.Min(status.Commit, status.Durable) >= status.ConfigurationIndex && !config.IsJoint
            && status.Peers.All(peer => !config.IsVoter(peer.Peer) || HasReplicatedConfiguration(peer, status));
        foreach (MemberIncarnation incarnation in isConfigOnAllVoters ? config.Incarnations : [])
            _membersWithRecordedIncarnation.Add(incarnation.Node);
        bool isSettled = status.Commit == status.Last.Index && status.Last.Term == status.Term && !config.IsJoint && config.Joining.IsEmpty;
        if (!isSettled)
            return;
        (_settledConfig, _isMembershipChanging) = (config, false);
        _pastAndPresentMembers.UnionWith(config.Members());
        foreach (NodeId member in _damagedMembers.Keys.ToArray())
        {
            // A member is intact again once all voters have recorded its new disk. A voter without that record would refuse to vote for the member.
            bool isIntact = _damagedMembers[member] && isConfigOnAllVoters && _cluster.Network.SinglePeerRestriction?.Member != member
                && config.IsMember(member) && config.IncarnationOf(member) == _cluster.Node(member).DiskIncarnation;
            if (_cluster.Node(member).IsRetired ? isConfigOnAllVoters && !config.IsMember(member) : isIntact)
            {
                _damagedMembers.Remove(member);
                _membersWithLostDisk.Remove(member);
            }
        }
    }

    private bool IsDamageTolerated(NodeId member)
    {
        RefreshFromLeaderStatus();
        bool isDamaged = IsDamaged(member);
        if (UsesPeers)
            return isDamaged || (VoterCount > 0 && _cluster.Nodes.Count(node => IsDamaged(node.Id)) < (_cluster.Options.Voters - 1) / 2);
        int toleratedCount = Math.Min((_voterCountMinDuringChange - 1) / 2, AllowsUnsettledDamage ? int.MaxValue : 1);
        bool toleratesOneMore = _damagedMembers.Count + _divergenceIndexByMember.Count < toleratedCount;
        return _isMembershipChanging
            ? toleratesOneMore || (isDamaged && (_settledConfig.IsVoter(member) || !_latestConfig.IsVoter(member)))
            : !_settledConfig.IsVoter(member) || HasIntactQuorum(_settledConfig.Voters, isDamaged ? NodeId.None : member);
    }

    /// <summary>Records that a member's state is correct again.</summary>
    public void MarkDivergenceRepaired(NodeId member)
    {
        if (_divergenceIndexByMember.Remove(member))
            RecordDivergenceChange(member);
    }

    private void RecordDivergenceChange(NodeId member) => _divergenceChangeCounts[member] = DivergenceChangeCount(member) + 1;

    // Whether a voter's current disk holds the configuration. The leader's match index counts only if it refers to that disk.
    private bool HasReplicatedConfiguration(PeerStatus peer, RaftStatus status) =>
        peer.Match >= status.ConfigurationIndex && status.Configuration.IncarnationOf(peer.Peer) == _cluster.Node(peer.Peer).DiskIncarnation;

    private bool HasIntactQuorum(ReadOnlySpan<NodeId> voters, NodeId extraDamagedMember)
    {
        int damagedCount = extraDamagedMember == NodeId.None ? 0 : 1;
        foreach (NodeId voter in voters)
            damagedCount += IsDamaged(voter) ? 1 : 0;
        return damagedCount <= (voters.Length - 1) / 2;
    }
}

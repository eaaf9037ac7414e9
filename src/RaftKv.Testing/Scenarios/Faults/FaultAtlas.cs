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
/// requested change until the membership settles again, no further member is damaged, because the quorum is unclear.
/// </remarks>
internal sealed class FaultAtlas
{
    private readonly SimulatedCluster _cluster;
    private readonly bool _givesState;
    private readonly bool _comparesStates;

    // The damaged members, each with whether its disk was replaced afterwards.
    private readonly SortedDictionary<NodeId, bool> _damaged = [];
    private readonly HashSet<NodeId> _lostDisks = [];

    // The members whose state machine applied a corrupted command, each with the first such index.
    private readonly SortedDictionary<NodeId, LogIndex> _distorted = [];

    // The members that are fetching a snapshot from a member whose state has diverged.
    private readonly SortedSet<NodeId> _infected = [];
    private readonly SortedDictionary<NodeId, long> _distortions = [];
    private readonly SortedSet<NodeId> _leaving = [];
    private readonly SortedSet<NodeId> _wereMembers = [];
    private readonly List<(SimulatedMembership Wish, SimulatedNode Node, long Boot)> _wishes = [];

    // The members whose incarnation is in every voter's configuration, so that a replaced disk is detected.
    private readonly SortedSet<NodeId> _recorded = [];
    private Configuration _settled;
    private Configuration _latest;
    private bool _isChanging;

    public FaultAtlas(SimulatedCluster cluster)
    {
        _cluster = cluster;
        _givesState = cluster.Nodes[0].Machine is ISnapshotMachine;
        _comparesStates = _givesState && cluster.Nodes[0].Machine is IAttestedMachine && cluster.Options.AttestationTicks > 0;
        _settled = _latest = new Configuration([.. cluster.Nodes.Select(node => node.Id)]);
        _wereMembers.UnionWith(_settled.Members());
    }

    /// <summary>The members whose stored state was damaged or lost. They may refuse to work, but must never give wrong results.</summary>
    public IReadOnlyCollection<NodeId> Damaged => _damaged.Keys;

    /// <summary>Whether a member's stored state was damaged or lost, and the cluster has not accepted a new disk for it since.</summary>
    public bool IsDamaged(NodeId member) => _damaged.ContainsKey(member) || _distorted.ContainsKey(member);

    /// <summary>Whether the files on a member's current disk are damaged. A replacement disk starts out undamaged.</summary>
    public bool AreFilesDamaged(NodeId member) =>
        (_damaged.TryGetValue(member, out bool isReplaced) && !isReplaced) || _distorted.ContainsKey(member);

    /// <summary>Whether a member's state has diverged through a corrupted command, and has not been repaired.</summary>
    public bool IsDistorted(NodeId member) => _distorted.ContainsKey(member);

    /// <summary>Whether any member's state has diverged.</summary>
    public bool AreDistorted => _distorted.Count > 0;

    /// <summary>How often a member's state has diverged or been repaired.</summary>
    public long Distortions(NodeId member) => _distortions.GetValueOrDefault(member);

    /// <summary>
    /// Whether so many voters have ever diverged or been damaged that no majority may agree on the digest of a slice of the state. Repaired members
    /// count too, because a member's old digest stays in effect until its next digest arrives.
    /// </summary>
    public bool MayBeDisputed
    {
        get
        {
            // During a membership change, the leader's configuration is newer than the settled one.
            Configuration present = _cluster.Leader?.Driver?.Status.Configuration ?? _settled;
            return _distortions.Keys.Union(_damaged.Keys).Count(member => _settled.IsVoter(member) || present.IsVoter(member))
                > (Math.Min(_settled.Voters.Length, present.Voters.Length) - 1) / 2;
        }
    }

    /// <summary>Whether a member's disk was replaced, and not all voters know the new one yet.</summary>
    public bool IsReplaced(NodeId member) => _damaged.GetValueOrDefault(member);

    /// <summary>Like <c>IsReplaced</c>, but also true if the new disk was damaged afterwards.</summary>
    public bool HasLostDisk(NodeId member) => _lostDisks.Contains(member);

    /// <summary>The members whose disks were replaced, and whose new disks the cluster has not accepted yet.</summary>
    public IEnumerable<NodeId> Awaited => _damaged.Where(member => member.Value).Select(member => member.Key)
        .Where(member => _settled.IncarnationOf(member) != _cluster.Node(member).Incarnation);

    /// <summary>Whether a membership change may be in progress.</summary>
    public bool IsChanging
    {
        get
        {
            Look();
            return _isChanging;
        }
    }

    /// <summary>Whether the membership may differ from the initial one.</summary>
    public bool HasChanged { get; private set; }

    /// <summary>
    /// The quorum that must stay available while all other members are stopped. The state of its members must not be corrupted in the meantime.
    /// </summary>
    public IReadOnlyList<NodeId> Spared { get; set; } = [];

    /// <summary>A description of the damage.</summary>
    public string Words => string.Join(' ', _damaged.Select(member => $"{member.Key}{(member.Value ? " (new disk)" : "")}")
        .Concat(_distorted.Select(member => $"{member.Key} (distorted at {member.Value})")));

    /// <summary>Whether a node is a member in the last settled configuration.</summary>
    public bool IsMember(NodeId node) => _settled.IsMember(node);

    /// <summary>Whether a node is a voter in the last settled configuration.</summary>
    public bool IsVoter(NodeId node) => _settled.IsVoter(node);

    /// <summary>Whether a member's removal was ever requested.</summary>
    public bool MayHaveLeft(NodeId node) => _leaving.Contains(node);

    /// <summary>
    /// Whether a node was a member in any settled configuration. A node whose addition was overwritten in the log may wrongly believe that it was.
    /// </summary>
    public bool WasMember(NodeId node) => _wereMembers.Contains(node);

    /// <summary>The number of voters in the last settled configuration.</summary>
    public int Voters => _settled.Voters.Length;

    /// <summary>Marks a member as damaged, provided that an undamaged quorum remains.</summary>
    public bool TryDamage(NodeId member)
    {
        bool isBorne = IsBorne(member);
        if (isBorne)
            _damaged[member] = false;
        return isBorne;
    }

    /// <summary>
    /// Records that a member applies a corrupted command. This is allowed only if the members eventually compare their states, and a quorum keeps the
    /// correct state.
    /// </summary>
    public bool TryDistort(NodeId member, LogIndex index)
    {
        bool isFoundOut = _comparesStates && _cluster.Nodes.Any(node => Builds.Compares(Builds.Number(node.Formats)));
        if (!isFoundOut || Spared.Contains(member) || !IsBorne(member))
            return false;
        if (_distorted.TryAdd(member, index))
            Changed(member);
        return true;
    }

    /// <summary>Whether a member may send its snapshot to another. A snapshot of a diverged state makes its receiver diverge too.</summary>
    public bool MayGive(NodeId from, NodeId to)
    {
        if (!_distorted.TryGetValue(from, out LogIndex index))
            _infected.Remove(to);
        else if (TryDistort(to, index))
            _infected.Add(to);
        else
            return false;
        return true;
    }

    /// <summary>Records that a member has installed another member's snapshot.</summary>
    public void Replaced(NodeId member)
    {
        if (!_infected.Remove(member))
            PutRight(member);
    }

    /// <summary>
    /// Records that a member restarted from its last checkpoint. Replaying the log undoes any corruption after that checkpoint.
    /// </summary>
    public void Opened(SimulatedNode node)
    {
        _infected.Remove(node.Id);
        if (_distorted.TryGetValue(node.Id, out LogIndex index) && node.Machine!.Applied.Index < index)
            PutRight(node.Id);
    }

    /// <summary>
    /// Marks a member's disk as lost. As for damage, an intact quorum must remain. Every voter must also have recorded the member's incarnation, or
    /// that voter could not detect the new disk (docs/internals/divergence.md). The state machine must support snapshots, because the log may no
    /// longer begin at its first entry.
    /// </summary>
    public bool TryWipe(SimulatedNode node)
    {
        Look();
        if (!_givesState || !_recorded.Contains(node.Id) || !TryDamage(node.Id))
            return false;
        _damaged[node.Id] = true;
        _lostDisks.Add(node.Id);
        PutRight(node.Id);
        return true;
    }

    /// <summary>Whether a voter may be removed. The remaining voters must tolerate the damage among them.</summary>
    /// <param name="member">The voter.</param>
    /// <param name="isReplaced">
    /// Whether a new member replaces the voter. Otherwise the cluster may shrink to at most one voter below its initial size.
    /// </param>
    public bool MayLeave(NodeId member, bool isReplaced)
    {
        Look();
        int least = Math.Max(1, isReplaced ? 1 : _cluster.Options.Members - 1);
        if (_isChanging || !_settled.IsVoter(member) || _settled.Voters.Length <= least || (isReplaced && !_givesState))
            return false;
        NodeId[] left = [.. _settled.Voters.ToArray().Where(voter => voter != member)];
        return Bears(left, NodeId.None);
    }

    /// <summary>Whether a node is a learner in the last settled configuration.</summary>
    public bool IsLearner(NodeId node) => _settled.IsLearner(node);

    /// <summary>Whether a member may be added. That requires snapshots, because the start of the log may be gone.</summary>
    public bool MayCome() => _givesState && !IsChanging;

    /// <summary>Records that a membership change was requested.</summary>
    public void Changing(SimulatedMembership wish, SimulatedNode node, NodeId leaving)
    {
        (_isChanging, HasChanged) = (true, true);
        _wishes.Add((wish, node, node.Boot));
        if (leaving != NodeId.None)
            _leaving.Add(leaving);
    }

    /// <summary>Updates the settled configuration and the damage records from the leader's status.</summary>
    public void Look()
    {
        _wishes.RemoveAll(wish => wish.Wish.IsOver || wish.Node.Boot != wish.Boot);
        if (_wishes.Count > 0 || _cluster.Leader is not { IsWorking: true, IsPaused: false } leader)
            return;
        RaftStatus status = leader.Driver!.Status;
        Configuration now = _latest = status.Configuration;
        // Also check the leader's own disk, because a slow leader can commit with its followers' acknowledgements alone.
        bool isHeldByAll = LogIndex.Min(status.Commit, status.Durable) >= status.ConfigurationIndex && !now.IsJoint
            && status.Peers.All(peer => !now.IsVoter(peer.Peer) || Holds(peer, status));
        foreach (MemberIncarnation disk in isHeldByAll ? now.Incarnations : [])
            _recorded.Add(disk.Node);
        bool isSettled = status.Commit == status.Last.Index && status.Last.Term == status.Term && !now.IsJoint && now.Joining.IsEmpty;
        if (!isSettled)
            return;
        (_settled, _isChanging) = (now, false);
        _wereMembers.UnionWith(now.Members());
        foreach (NodeId member in _damaged.Keys.ToArray())
        {
            // A member is intact again once all voters have recorded its new disk. A voter without that record would refuse to vote for the member.
            bool isWhole = _damaged[member] && isHeldByAll && _cluster.Network.Quarantine?.Member != member
                && now.IsMember(member) && now.IncarnationOf(member) == _cluster.Node(member).Incarnation;
            if (isWhole)
            {
                _damaged.Remove(member);
                _lostDisks.Remove(member);
            }
        }
    }

    private bool IsBorne(NodeId member)
    {
        Look();
        bool isDamaged = IsDamaged(member);
        return _isChanging
            ? isDamaged && (_settled.IsVoter(member) || !_latest.IsVoter(member))
            : !_settled.IsVoter(member) || Bears(_settled.Voters, isDamaged ? NodeId.None : member);
    }

    /// <summary>Records that a member's state is correct again.</summary>
    public void PutRight(NodeId member)
    {
        if (_distorted.Remove(member))
            Changed(member);
    }

    private void Changed(NodeId member) => _distortions[member] = Distortions(member) + 1;

    // Whether a voter's current disk holds the configuration. The leader's match index counts only if it refers to that disk.
    private bool Holds(PeerStatus peer, RaftStatus status) => peer.Match >= status.ConfigurationIndex
        && status.Configuration.IncarnationOf(peer.Peer) == _cluster.Node(peer.Peer).Incarnation;

    private bool Bears(ReadOnlySpan<NodeId> voters, NodeId more)
    {
        int lost = more == NodeId.None ? 0 : 1;
        foreach (NodeId voter in voters)
            lost += IsDamaged(voter) ? 1 : 0;
        return lost <= (voters.Length - 1) / 2;
    }
}

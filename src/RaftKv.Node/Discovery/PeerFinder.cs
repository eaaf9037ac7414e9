using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>
/// Finds a node's cluster among the discovered addresses: joins it, bootstraps it, or finds its members at new addresses. It uses no thread, clock,
/// socket or file, so the simulator runs the same code. Not thread-safe.
/// </summary>
/// <remarks>
/// A node without a leader probes every address that it knows. The leader probes the addresses that have no member, so that empty replicas learn of
/// it and a second cluster is detected. Other nodes only respond, once they have verified their peers' addresses. An address is used only after a
/// probe has reached the node there, and only between replicas of one deployment (<see cref="DeploymentView"/>).
/// </remarks>
internal sealed class PeerFinder
{
    private const int LookUpTicks = 5;
    private const int ProbeTicks = 10;
    private const int LeaderTicks = 20;
    private const int ConnectedTicks = 50;
    private const int SelfStreakMin = 3;

    // A lost leader is usually replaced within this many ticks, with no need to look for new addresses.
    private const int ElectionTicks = 15;

    private readonly PeerFinderOptions _options;
    private readonly IPeerFinderHost _port;
    private readonly PeerContacts _contacts = new();
    private readonly Bootstrapper _bootstrapper;
    private readonly PeerConnections _connections;
    private readonly MemberAdmission _admission;
    private readonly WaitReasons _waitReasons;
    private readonly DeploymentView _deployment;
    private readonly LocalAddressTracker _address;
    private long _now;
    private long _leaderSeenAt = PeerContact.Never;
    private long _leaderAddressValidAt;
    private string? _probedLeaderAddress;
    private long? _firstLegacyProbeAt;
    private bool _hasLoggedSkipped;

    // The first node with a cluster that this node met while it was empty. After that, it neither bootstraps nor joins another cluster.
    private PeerReport? _firstClusterSeen;
    private NodeId _joinTarget;
    private bool _isStopping;

    public PeerFinder(PeerFinderOptions options, IPeerFinderHost port, SplittableRandom random)
    {
        (_options, _port, _address) = (options, port, new LocalAddressTracker(options));
        _deployment = new DeploymentView(options.RunId, port, _contacts);
        _bootstrapper = new Bootstrapper(options, port, _contacts, random);
        _connections = new PeerConnections(options.Self, port);
        _admission = new MemberAdmission(options.Self, port, _connections);
        _waitReasons = new WaitReasons(port);

        // Restore the stored addresses. Those nodes may rely on this node's binding, so they must be probed before it switches to another proposal.
        foreach (string address in HasCluster(port.Status) ? [] : options.StoredBinding?.KnownAddresses ?? [])
            _contacts.RecordSeen(address, _now);
    }

    /// <inheritdoc cref="WaitReasons.Current"/>
    public string WaitReason => _waitReasons.Current;

    public void Tick()
    {
        _now++;
        if (_now % ProbeTicks == 0)
            _contacts.RemoveStale(_now, ConnectedTicks);
        Step();
    }

    /// <summary>Called when the node begins to stop, so that it no longer asks to be added.</summary>
    public void Stop() => _isStopping = true;

    /// <summary>Handles the result of a discovery lookup.</summary>
    /// <param name="addresses">The discovered addresses.</param>
    /// <param name="failure">Why the list may be incomplete. Empty if nothing failed.</param>
    public void OnLookupCompleted(IReadOnlyList<string> addresses, string failure)
    {
        bool wasIncomplete = _deployment.Failure.Length > 0;
        _deployment.OnLookupCompleted(addresses, failure, _now);

        // An empty node objects to a bootstrap while its discovery is incomplete. Tell the others now that it no longer does.
        foreach (PeerContact contact in wasIncomplete && _deployment.Failure.Length == 0 && !HasCluster(_port.Status) ? _contacts.All : [])
            contact.IsProbeDue = true;
        Step();
    }

    /// <summary>Handles a probe from another node.</summary>
    /// <param name="request">The other node's report.</param>
    /// <param name="ownAddress">This node's address on that connection.</param>
    /// <returns>This node's report.</returns>
    public PeerReport RespondToProbe(PeerReport request, string ownAddress)
    {
        if (request.RunId == _options.RunId)
            _address.RecordLocalAddress(ownAddress, isToSelf: true);
        else
            HandleProbe(request, ownAddress);
        Step();
        bool isDiscovered = _deployment.Discovers(request, _now) || IsPeerDuringOutage(request.Address);
        return BuildReport(_port.Status) with { Route = new ProbeRoute(isDiscovered) { IsUnlisted = _deployment.IsUnlisted(_now) } };
    }

    /// <summary>Handles the response to a probe.</summary>
    /// <param name="address">The address that was probed.</param>
    /// <param name="report">The report of the node at that address.</param>
    /// <param name="ownAddress">This node's address on that connection.</param>
    public void OnProbeResponse(string address, PeerReport report, string ownAddress)
    {
        PeerContact contact = _contacts.Find(address)!;
        contact.RecordResponse(report);
        contact.IsDiscovered = _deployment.Discovers(report.Node, address, _now) || IsPeerDuringOutage(address);
        _address.RecordLocalAddress(ownAddress, isToSelf: report.RunId == _options.RunId);
        if (report.RunId != _options.RunId)
            HandleResponse(contact, report);
        Step();
    }

    /// <summary>Handles a failed probe.</summary>
    public void OnProbeFailed(string address, string reason) => _contacts.Find(address)!.RecordFailure(reason);

    /// <summary>Handles a message connection from a node that is not a peer. It is ignored while a leader is known.</summary>
    public void OnUnknownPeerConnected(NodeId node, string address)
    {
        RaftStatus status = _port.Status;
        if (status.Leader != NodeId.None)
            return;

        // A node with a member's ID may be a copy of that member, unless it is at the member's known address.
        bool isUnverified = _connections.IsUnverified(node) || status.Configuration.AddressOf(node) != address;
        if (status.Configuration.IsMember(node) && isUnverified && !_deployment.Discovers(node, address, _now))
            return;
        _connections.AddTemporaryPeer(node, address, _now);
        Step();
    }

    public void ChangeEnded(bool isDone)
    {
        _admission.ChangeEnded(isDone, _now);
        Step();
    }

    /// <summary>Takes whatever action the current state requires.</summary>
    public void Step()
    {
        RaftStatus status = _port.Status;

        // A follower also needs an outgoing connection to its leader. Otherwise its responses may be going to the leader's old address.
        if (status.Role == Role.Leader || _port.IsConnected(status.Leader))
            (_leaderSeenAt, _joinTarget) = (_now, NodeId.None);

        if (_connections.Unverified.Count > 0)
            VerifyAddresses(status);
        _connections.Update(status, _address.Best, _now);
        _admission.Step(status, status.Peers.Count == 0 ? _address.Best : _address.Confirmed, _now);
        LogSkippedPeers();
        bool needsLeader = _now - _leaderSeenAt >= ElectionTicks;
        _waitReasons.Update(needsLeader && !_isStopping ? SearchForLeader(status) : "", _now);
        PeerContact? moved = MovedLeader(status);
        if (!_isStopping && (needsLeader || status.Role == Role.Leader || moved is not null || _connections.SkippedPeers.Any()))
            Probe(status, needsLeader, moved);
        else
            ResetContacts();
    }

    // Returns the leader's new address, to be probed. The leader records a new address for itself only after a probe has reached it there, and its
    // followers may have connected without probing.
    private PeerContact? MovedLeader(RaftStatus status)
    {
        string? address = status.Leader == _options.Self ? null : _connections.AddressOf(status.Leader);
        if (address is null || address == _probedLeaderAddress || (status.Configuration.AddressOf(status.Leader) ?? address) == address)
            _leaderAddressValidAt = _now;
        return _now - _leaderAddressValidAt >= ConnectedTicks ? _contacts.RecordMention(address!, _now) : null;
    }

    private void VerifyAddresses(RaftStatus status)
    {
        // A process that responds at its configured address was not started from a copied data directory. So it may trust the addresses of its
        // peers while discovery is down.
        bool isAtRecordedAddress = _contacts.Find(status.Configuration.AddressOf(_options.Self) ?? "")?.Response?.RunId == _options.RunId;
        _connections.Verify((node, address) => _deployment.Discovers(node, address, _now) || (isAtRecordedAddress && _deployment.IsDown(_now)));
    }

    private bool HasCluster(RaftStatus status) =>
        status.Last.Index > LogIndex.Zero || !status.Configuration.Voters.IsEmpty || _leaderSeenAt != PeerContact.Never
            || status.Leader != NodeId.None
        || _port.IsRepairing || _bootstrapper.HasBootstrapped;

    private long ClusterOf(RaftStatus status) => status.Configuration.Identity is not 0 and var identity && !MayLoseIdentity(status) ? identity
        : _bootstrapper.HasBootstrapped ? _bootstrapper.BoundProposal!.Identity
        : _firstClusterSeen?.Cluster ?? 0;

    // Whether the cluster's identity is still uncommitted, so that the next leader may overwrite it. Such an identity is not reported, because a node
    // that saw both identities would report two clusters.
    private bool MayLoseIdentity(RaftStatus status) =>
        status.Commit > LogIndex.Zero && status.ConfigurationIndex > status.Commit && !_port.HasCommittedIdentity;

    private bool IsForeign(PeerReport other, RaftStatus status) => IdentityConflicts.AreDifferentClusters(ClusterOf(status), other.Cluster);

    // If either side has no cluster identity, as when formats were never activated, compare by configuration instead.
    private bool IsSameCluster(PeerReport other, RaftStatus status) => other.HasCluster && !IsForeign(other, status)
        && ((other.Cluster == ClusterOf(status) && (other.Cluster != 0 || _firstClusterSeen is not null))
            || status.Configuration.IncarnationOf(other.Node) == other.Incarnation);

    private static bool HasChanged(PeerReport report, PeerReport? known) => known is null || report.RunId != known.RunId
        || report.HasCluster != known.HasCluster
        || report.Proposal?.Identity != known.Proposal?.Identity || report.Leader != known.Leader || report.Objection != known.Objection;

    private PeerReport BuildReport(RaftStatus status)
    {
        bool hasCluster = HasCluster(status);
        long cluster = hasCluster ? ClusterOf(status) : 0;

        // Relay a proposal that another node has already bootstrapped with. Its other initial members might otherwise never learn of it, and this
        // node blocks every other proposal.
        Configuration? started = hasCluster ? null : _firstClusterSeen?.Proposal;
        return new PeerReport
        {
            Node = _options.Self,
            Incarnation = _port.Incarnation,
            RunId = _options.RunId,
            Formats = _options.Formats,
            Address = _address.Advertised,
            HasCluster = hasCluster,
            Cluster = cluster,
            Last = status.Last,
            Leader = status.Leader,
            LeaderAddress = status.Leader == _options.Self ? "" : _connections.AddressOf(status.Leader) ?? "",
            JoinTarget = _isStopping ? NodeId.None : _joinTarget,
            MayBootstrap = _options.MayBootstrap,
            Zone = _options.Zone,
            Ordinal = _options.Ordinal,
            Objection = hasCluster ? "" : Objection(),
            Proposal = started ?? (!hasCluster || _bootstrapper.BoundProposal?.Identity == cluster ? _bootstrapper.BoundProposal : null),
            IsProposalStarted = started is not null,
            KnownAddresses = hasCluster ? [] : _contacts.SeenAddresses(_now, _options.RunId),
        };
    }

    private string Objection() => _firstClusterSeen is not null
        ? $"it has seen one at {_firstClusterSeen.Address}, and waits for that cluster until it is restarted"
        : _contacts.IsFull ? $"it knows more than {PeerContacts.CountMax} addresses"
        : _contacts.All.FirstOrDefault(static contact => contact.Response is { HasCluster: true }) is { } foreign
            ? $"a cluster exists at {foreign.Address}, which it does not join because its own discovery (Peers) does not lead there"
        : _deployment.Failure;

    // While discovery is down, keep using the addresses of current peers, so that an existing cluster survives the outage.
    private bool IsPeerDuringOutage(string address) => _connections.HasPeerAt(address) && _deployment.IsDown(_now);

    // An incoming probe can only make this node probe the sender, and delay a bootstrap until the sender has responded.
    private void HandleProbe(PeerReport request, string ownAddress)
    {
        _address.OnProbeReceived(request.Route, ownAddress);
        RaftStatus status = _port.Status;
        (bool isEmpty, bool isDiscovered) = (!HasCluster(status), _deployment.Discovers(request, _now));
        bool isRelevant = isDiscovered || (isEmpty && !request.HasCluster) || (request.Route?.IsDiscovered ?? (!isEmpty || IsLegacyProbeRecent()));
        if ((isRelevant ? _contacts.Advertise(request, _now) : _contacts.Find(request.Address)) is { } contact)
        {
            bool requestsJoin = request.JoinTarget == _options.Self && !status.Configuration.IsMember(request.Node);
            contact.IsProbeDue |= requestsJoin || HasChanged(request, contact.Response);
            if (request.HasCluster && contact.Response?.RunId == request.RunId && !contact.Response.HasCluster)
                contact.Response = null;
        }

        if (isEmpty)
            HandleReportWhileEmpty(request, isDiscovered: false, status);
        if (isDiscovered || request.Route is { IsDiscovered: true })
            ReportConflict(request, status);
    }

    // Release 4ad1ca47 does not say why it probes, and keeps probing any address that once responded. Its probes therefore count only for a limited
    // time, so that they cannot delay a bootstrap forever.
    private bool IsLegacyProbeRecent() => _now - (_firstLegacyProbeAt ??= _now) < PeerContacts.RetentionTicks;

    private void HandleResponse(PeerContact contact, PeerReport report)
    {
        RaftStatus status = _port.Status;
        bool isEmpty = !HasCluster(status);
        _address.Invalidate(contact.Address);
        if (report.Node == status.Leader)
            _probedLeaderAddress = contact.Address;
        if (contact.IsDiscovered || (isEmpty && !report.HasCluster))
        {
            // Probe the advertised address too. If this node has reached itself there, that earlier response is enough.
            contact.LastSeenAt = isEmpty ? _now : contact.LastSeenAt;
            PeerContact? advertised = isEmpty || report.Address != contact.Address ? _contacts.Advertise(report, _now) : null;
            advertised?.IsProbeDue |= advertised.Response is { } former && former.RunId != report.RunId && former.RunId != _options.RunId
                && contact.SuccessStreak == 1;
        }

        if (isEmpty)
            HandleReportWhileEmpty(report, contact.IsDiscovered, status);
        if (IsForeign(report, status) || report.Node == _options.Self)
        {
            if (contact.IsDiscovered)
                ReportConflict(report, status);
            return;
        }

        if (report.Address == contact.Address)
            OnPeerReached(contact, report, status);
        else if (contact.IsDiscovered)
            _deployment.RecordReferral(report.Node, report.Address, _now);
        if (contact.IsDiscovered && report.HasCluster)
            _deployment.RecordReferral(report.Leader, report.LeaderAddress, _now);
    }

    private void HandleReportWhileEmpty(PeerReport other, bool isDiscovered, RaftStatus status)
    {
        foreach (string address in other.KnownAddresses)
            _contacts.RecordMention(address, _now);
        if (other.HasCluster && (isDiscovered || other.Cluster == _bootstrapper.BoundProposal?.Identity)
            && _firstClusterSeen is not { Cluster: not 0 })
            _firstClusterSeen = other;
        if ((other.HasCluster || other.IsProposalStarted) && other.Proposal is { } started
            && (ClusterOf(status) == 0 || ClusterOf(status) == started.Identity))
        {
            _bootstrapper.OnPeerBootstrapped(BuildReport(status), started);
        }
    }

    // Decides whether a responding node belongs to this deployment. A node takes a member's place only if its own discovery leads to the cluster, so
    // the leader trusts the node's report and needs no discovery. A non-leader may itself be a copy from another deployment, so it relies on its own
    // discovery.
    private void OnPeerReached(PeerContact contact, PeerReport other, RaftStatus status)
    {
        bool isLeader = status.Role == Role.Leader;
        bool isSameDeployment = isLeader
            ? other.Leader != other.Node && (other.Route?.IsDiscovered ?? contact.IsDiscovered)
            : contact.IsDiscovered || other.Route is { IsDiscovered: true, IsUnlisted: true };
        if (isSameDeployment)
            _connections.RecordSeen(other.Node, other.Address, _now);
        bool isCompatible = !other.HasCluster || other.Cluster == ClusterOf(status);
        if (isLeader && other.JoinTarget == _options.Self && isCompatible && !status.Configuration.IsMember(other.Node))
            _admission.RecordJoinRequest(other, _now);
    }

    private void ReportConflict(PeerReport other, RaftStatus status)
    {
        if (IsForeign(other, status))
            _port.ReportClusterMismatch(HasCluster(status) ? BuildReport(status) with { Address = _address.Best } : _firstClusterSeen!, other);
        else if (IdentityConflicts.AreDuplicates((other.Node, other.RunId), (_options.Self, _options.RunId)))
            _port.ReportDuplicate(other);
    }

    // Logged once, after discovery has responded and its addresses have had time to respond.
    private void LogSkippedPeers()
    {
        if (_hasLoggedSkipped || _deployment.Failure.Length > 0 || _now < LookUpTicks)
            return;
        _hasLoggedSkipped = true;
        if (_connections.Unverified.Count > 0)
            _port.Log(DiscoveryEvent.Decided, WaitReasons.SkippedPeers(_connections.Unverified));
    }

    // Returns a description of what the node is waiting for.
    private string SearchForLeader(RaftStatus status)
    {
        PeerReport self = BuildReport(status) with { Address = _address.Best };
        if (!self.HasCluster && _firstClusterSeen is null)
            return _bootstrapper.Step(self, _now);

        foreach (NodeId member in status.Configuration.Members())
        {
            if (member == _options.Self ? _deployment.IsDown(_now) : status.Configuration.IsVoter(member) && !_connections.IsUnverified(member))
                _contacts.RecordMention(status.Configuration.AddressOf(member) ?? "", _now);
        }

        PeerReport[] reports =
        [
            .. _contacts.All.Where(contact => contact.Response is { } report
                && (contact.IsDiscovered || (self.HasCluster && _connections.AddressOf(report.Node) == contact.Address)))
                .Select(static contact => contact.Response!),
        ];
        PeerReport[] nodes = [.. reports.Where(report => report.Node != self.Node && IsSameCluster(report, status))];
        if (!self.HasCluster && reports.Any(report => IsForeign(report, status)))
        {
            _joinTarget = NodeId.None;
            return "Discovery leads to two different clusters, so it joins neither.";
        }

        PeerReport? leader = nodes.Where(static node => node.Leader == node.Node).MaxBy(static node => node.Last);
        Join(leader, status);
        if (leader is not null && !leader.Formats.Overlaps(_options.Formats))
            return $"The leader at {leader.Address} supports log format {leader.Formats}, but this build supports {_options.Formats}.";
        if (self.HasCluster)
            return string.Join(' ', Hints(nodes).Prepend(_waitReasons.NoLeader(status.Configuration, [self, .. nodes], _now)));
        return leader is not null
            ? $"It waits to be added by the leader, {PeerText.Member(leader.Node, leader.Address)}. {WaitReasons.AddressAdvice(self)}"
            : nodes.Length > 0 ? $"It waits for the cluster at {PeerText.List(nodes, static node => node.Address)} to elect a leader."
            : WaitReasons.Objection(self);
    }

    private IEnumerable<string> Hints(PeerReport[] nodes)
    {
        if (nodes.FirstOrDefault(node => !_contacts.IsReachable(node)) is { } unreachable)
            yield return WaitReasons.Unreachable(unreachable);
        if (_connections.SkippedPeers.Any())
            yield return WaitReasons.SkippedPeers([.. _connections.SkippedPeers]);
        if (_deployment.Failure.Length > 0)
            yield return $"Discovery is incomplete: {_deployment.Failure}.";
    }

    private void Join(PeerReport? leader, RaftStatus status)
    {
        if (leader is null || leader.Node == _joinTarget)
            return;
        _joinTarget = leader.Node;
        foreach (PeerContact contact in _contacts.All.Where(contact => contact.Response?.Node == _joinTarget))
            contact.IsProbeDue = true;
        if (!status.Configuration.IsMember(_options.Self))
            _port.Log(DiscoveryEvent.Decided, $"Requesting to join the cluster whose leader is {PeerText.Member(leader.Node, leader.Address)}.");
    }

    private void Probe(RaftStatus status, bool needsLeader, PeerContact? movedLeader)
    {
        _deployment.LookUp(_now, needsLeader ? LookUpTicks : LeaderTicks);
        PeerReport? request = null;
        foreach (PeerContact contact in _contacts.All)
        {
            if (contact.IsProbing || !(needsLeader || contact == movedLeader ? IsDue(contact) : IsDueWithLeader(contact, status)))
                continue;
            (contact.IsProbing, contact.IsProbeDue, contact.ProbedAt, contact.BindingsAtProbe) = (true, false, _now, _bootstrapper.BindingCount);
            ProbeRoute route = new(_deployment.Discovers(null, contact.Address, _now) || IsPeerDuringOutage(contact.Address))
            {
                Dialed = contact.Address,
                TranslatedRun = _contacts.TranslatedRun(contact),
            };
            _port.SendProbe(contact.Address, (request ??= BuildReport(status)) with { Route = route });
        }
    }

    // Requires several responses in a row, because a load balancer sends only some probes to this node, and the rest to other replicas.
    private bool IsSelf(PeerContact contact) =>
        contact is { IsShared: false, SuccessStreak: >= SelfStreakMin } && contact.Response?.RunId == _options.RunId;

    private bool IsDue(PeerContact contact)
    {
        bool isKnown = IsSelf(contact) || _connections.IsConnectedAt(contact.Address);
        return contact.IsProbeDue || _now - contact.ProbedAt >= (isKnown ? ConnectedTicks : ProbeTicks);
    }

    // A follower probes only addresses that belong to no member, such as a load balancer's.
    private bool IsDueWithLeader(PeerContact contact, RaftStatus status)
    {
        if (status.Role != Role.Leader && status.Configuration.Addresses.ToArray().Any(member => member.Address == contact.Address))
            return false;
        int interval = IsSelf(contact) ? PeerContacts.RetentionTicks : LeaderTicks;
        return contact.IsProbeDue
            || (_now - contact.ProbedAt >= interval && _now - contact.LastSeenAt <= LeaderTicks && !_connections.IsConnectedAt(contact.Address));
    }

    // Forgets all probe results when probing stops. They would be stale by the time that this node loses its leader and needs them.
    private void ResetContacts()
    {
        foreach (PeerContact contact in _contacts.All)
            contact.Reset();
    }
}

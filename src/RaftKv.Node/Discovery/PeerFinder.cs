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
/// probe has reached the node there, and only between replicas of one deployment (<see cref="DiscoveredReplicaTracker"/>).
/// </remarks>
internal sealed class PeerFinder
{
    private const int LookupIntervalTicks = 5;
    private const int ProbeIntervalTicks = 10;
    private const int LeaderProbeIntervalTicks = 20;
    private const int ConnectedProbeIntervalTicks = 50;
    private const int SelfResponseStreakMin = 3;

    // A lost leader is usually replaced within this many ticks, with no need to look for new addresses.
    private const int ElectionGraceTicks = 15;

    private readonly PeerFinderOptions _options;
    private readonly IPeerFinderHost _host;
    private readonly PeerContactTable _contacts = new();
    private readonly Bootstrapper _bootstrapper;
    private readonly PeerConnectionPlanner _connectionPlanner;
    private readonly MemberAdmissionController _admission;
    private readonly WaitReasonReporter _waitReasonReporter;
    private readonly DiscoveredReplicaTracker _discovery;
    private readonly LocalAddressTracker _addressTracker;
    private long _nowTick;
    private long _leaderSeenAtTick = PeerContact.NeverTick;
    private long _leaderAddressValidAtTick;
    private string? _probedLeaderAddress;
    private long? _firstLegacyProbeTick;
    private bool _hasLoggedSkippedPeers;

    // The first node with a cluster that this node met while it was empty. After that, it neither bootstraps nor joins another cluster.
    private PeerReport? _firstClusterReport;
    private NodeId _joinTarget;
    private bool _isStopping;

    public PeerFinder(PeerFinderOptions options, IPeerFinderHost host, SplittableRandom random)
    {
        (_options, _host, _addressTracker) = (options, host, new LocalAddressTracker(options));
        _discovery = new DiscoveredReplicaTracker(options.RunId, host, _contacts);
        _bootstrapper = new Bootstrapper(options, host, _contacts, random);
        _connectionPlanner = new PeerConnectionPlanner(options.Self, host);
        _admission = new MemberAdmissionController(options.Self, host, _connectionPlanner);
        _waitReasonReporter = new WaitReasonReporter(host);

        // Restore the stored addresses. Those nodes may rely on this node's binding, so they must be probed before it switches to another proposal.
        foreach (string address in HasCluster(host.Status) ? [] : options.StoredProposalBinding?.KnownAddresses ?? [])
            _contacts.RecordSeen(address, _nowTick);
    }

    /// <inheritdoc cref="WaitReasonReporter.CurrentReason"/>
    public string WaitReason => _waitReasonReporter.CurrentReason;

    public void Tick()
    {
        _nowTick++;
        if (_nowTick % ProbeIntervalTicks == 0)
            _contacts.RemoveStale(_nowTick, ConnectedProbeIntervalTicks);
        Step();
    }

    /// <summary>Called when the node begins to stop, so that it no longer asks to be added.</summary>
    public void Stop() => _isStopping = true;

    /// <summary>Handles the result of a discovery lookup.</summary>
    /// <param name="addresses">The discovered addresses.</param>
    /// <param name="failure">Why the list may be incomplete. Empty if nothing failed.</param>
    public void OnLookupCompleted(IReadOnlyList<string> addresses, string failure)
    {
        bool hadLookupFailure = _discovery.FailureReason.Length > 0;
        _discovery.OnLookupCompleted(addresses, failure, _nowTick);

        // An empty node objects to a bootstrap while its discovery is incomplete. Tell the others now that it no longer does.
        foreach (PeerContact contact in hadLookupFailure && _discovery.FailureReason.Length == 0 && !HasCluster(_host.Status) ? _contacts.All : [])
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
            _addressTracker.RecordLocalAddress(ownAddress, isToSelf: true);
        else
            HandleProbe(request, ownAddress);
        Step();
        bool isDiscovered = _discovery.IsDiscovered(request, _nowTick) || IsPeerDuringOutage(request.Address);
        return BuildReport(_host.Status) with { Route = new ProbeRoute(isDiscovered) { IsSenderUnlisted = _discovery.IsSelfUnlisted(_nowTick) } };
    }

    /// <summary>Handles the response to a probe.</summary>
    /// <param name="address">The address that was probed.</param>
    /// <param name="report">The report of the node at that address.</param>
    /// <param name="ownAddress">This node's address on that connection.</param>
    public void OnProbeResponse(string address, PeerReport report, string ownAddress)
    {
        PeerContact contact = _contacts.Find(address)!;
        contact.RecordResponse(report);
        contact.IsDiscovered = _discovery.IsDiscovered(report.Node, address, _nowTick) || IsPeerDuringOutage(address);
        _addressTracker.RecordLocalAddress(ownAddress, isToSelf: report.RunId == _options.RunId);
        if (report.RunId != _options.RunId)
            HandleResponse(contact, report);
        Step();
    }

    /// <summary>Handles a failed probe.</summary>
    public void OnProbeFailed(string address, string reason) => _contacts.Find(address)!.RecordFailure(reason);

    /// <summary>Handles a message connection from a node that is not a peer. It is ignored while a leader is known.</summary>
    public void OnUnknownPeerConnected(NodeId node, string address)
    {
        RaftStatus status = _host.Status;
        if (status.Leader != NodeId.None)
            return;

        // A node with a member's ID may be a copy of that member, unless it is at the member's known address.
        bool isUnverified = _connectionPlanner.IsUnverified(node) || status.Configuration.AddressOf(node) != address;
        if (status.Configuration.IsMember(node) && isUnverified && !_discovery.IsDiscovered(node, address, _nowTick))
            return;
        _connectionPlanner.AddTemporaryPeer(node, address, _nowTick);
        Step();
    }

    public void OnChangeCompleted(bool succeeded)
    {
        _admission.OnChangeCompleted(succeeded, _nowTick);
        Step();
    }

    /// <summary>Takes whatever action the current state requires.</summary>
    public void Step()
    {
        RaftStatus status = _host.Status;

        // A follower also needs an outgoing connection to its leader. Otherwise its responses may be going to the leader's old address.
        if (status.Role == Role.Leader || _host.IsConnected(status.Leader))
            (_leaderSeenAtTick, _joinTarget) = (_nowTick, NodeId.None);

        if (_connectionPlanner.UnverifiedAddresses.Count > 0)
            VerifyAddresses(status);
        _connectionPlanner.Update(status, _addressTracker.BestAddress, _nowTick);
        _admission.Step(status, status.Peers.Count == 0 ? _addressTracker.BestAddress : _addressTracker.ConfirmedAddress, _nowTick);
        LogSkippedPeers();
        bool needsLeader = _nowTick - _leaderSeenAtTick >= ElectionGraceTicks;
        _waitReasonReporter.Update(needsLeader && !_isStopping ? SearchForLeader(status) : "", _nowTick);
        PeerContact? movedLeader = FindMovedLeader(status);
        if (!_isStopping && (needsLeader || status.Role == Role.Leader || movedLeader is not null || _connectionPlanner.SkippedPeers.Any()))
            SendDueProbes(status, needsLeader, movedLeader);
        else
            ResetContacts();
    }

    // Returns the leader's new address, to be probed. The leader records a new address for itself only after a probe has reached it there, and its
    // followers may have connected without probing.
    private PeerContact? FindMovedLeader(RaftStatus status)
    {
        string? address = status.Leader == _options.Self ? null : _connectionPlanner.AddressOf(status.Leader);
        if (address is null || address == _probedLeaderAddress || (status.Configuration.AddressOf(status.Leader) ?? address) == address)
            _leaderAddressValidAtTick = _nowTick;
        return _nowTick - _leaderAddressValidAtTick >= ConnectedProbeIntervalTicks ? _contacts.RecordMention(address!, _nowTick) : null;
    }

    private void VerifyAddresses(RaftStatus status)
    {
        // A process that responds at its configured address was not started from a copied data directory. So it may trust the addresses of its
        // peers while discovery is down.
        bool isAtRecordedAddress = _contacts.Find(status.Configuration.AddressOf(_options.Self) ?? "")?.Response?.RunId == _options.RunId;
        _connectionPlanner.MarkVerifiedWhere(
            (node, address) => _discovery.IsDiscovered(node, address, _nowTick) || (isAtRecordedAddress && _discovery.IsDiscoveryDown(_nowTick)));
    }

    private bool HasCluster(RaftStatus status) =>
        status.Last.Index > LogIndex.Zero || !status.Configuration.Voters.IsEmpty || _leaderSeenAtTick != PeerContact.NeverTick
            || status.Leader != NodeId.None
        || _host.IsRepairing || _bootstrapper.HasBootstrapped;

    private long ClusterIdentityOf(RaftStatus status) => status.Configuration.Identity is not 0 and var identity && !IsIdentityUncommitted(status)
        ? identity
        : _bootstrapper.HasBootstrapped ? _bootstrapper.BoundProposal!.Identity
        : _firstClusterReport?.ClusterIdentity ?? 0;

    // Whether the cluster's identity is still uncommitted, so that the next leader may overwrite it. Such an identity is not reported, because a node
    // that saw both identities would report two clusters.
    private bool IsIdentityUncommitted(RaftStatus status) =>
        status.Commit > LogIndex.Zero && status.ConfigurationIndex > status.Commit && !_host.HasCommittedIdentity;

    private bool IsOtherCluster(PeerReport other, RaftStatus status) =>
        IdentityConflictDetector.AreDifferentClusters(ClusterIdentityOf(status), other.ClusterIdentity);

    // If either side has no cluster identity, as when formats were never activated, compare by configuration instead.
    private bool IsSameCluster(PeerReport other, RaftStatus status) => other.HasCluster && !IsOtherCluster(other, status)
        && ((other.ClusterIdentity == ClusterIdentityOf(status) && (other.ClusterIdentity != 0 || _firstClusterReport is not null))
            || status.Configuration.IncarnationOf(other.Node) == other.Incarnation);

    private static bool HasChanged(PeerReport report, PeerReport? previousReport) => previousReport is null || report.RunId != previousReport.RunId
        || report.HasCluster != previousReport.HasCluster
        || report.BootstrapProposal?.Identity != previousReport.BootstrapProposal?.Identity || report.Leader != previousReport.Leader
        || report.BootstrapObjection != previousReport.BootstrapObjection;

    private PeerReport BuildReport(RaftStatus status)
    {
        bool hasCluster = HasCluster(status);
        long clusterIdentity = hasCluster ? ClusterIdentityOf(status) : 0;

        // Relay a proposal that another node has already bootstrapped with. Its other initial members might otherwise never learn of it, and this
        // node blocks every other proposal.
        Configuration? startedProposal = hasCluster ? null : _firstClusterReport?.BootstrapProposal;
        return new PeerReport
        {
            Node = _options.Self,
            Incarnation = _host.Incarnation,
            RunId = _options.RunId,
            SupportedFormats = _options.SupportedFormats,
            Address = _addressTracker.AdvertisedAddress,
            HasCluster = hasCluster,
            ClusterIdentity = clusterIdentity,
            LastLogPosition = status.Last,
            Leader = status.Leader,
            LeaderAddress = status.Leader == _options.Self ? "" : _connectionPlanner.AddressOf(status.Leader) ?? "",
            JoinTarget = _isStopping ? NodeId.None : _joinTarget,
            MayBootstrap = _options.MayBootstrap,
            Zone = _options.Zone,
            PodOrdinal = _options.PodOrdinal,
            BootstrapObjection = hasCluster ? "" : GetBootstrapObjection(),
            BootstrapProposal = startedProposal
                ?? (!hasCluster || _bootstrapper.BoundProposal?.Identity == clusterIdentity ? _bootstrapper.BoundProposal : null),
            IsProposalStarted = startedProposal is not null,
            KnownAddresses = hasCluster ? [] : _contacts.SeenAddresses(_nowTick, _options.RunId),
        };
    }

    private string GetBootstrapObjection() => _firstClusterReport is not null
        ? $"it has seen one at {_firstClusterReport.Address}, and waits for that cluster until it is restarted"
        : _contacts.IsFull ? $"it knows more than {PeerContactTable.CountMax} addresses"
        : _contacts.All.FirstOrDefault(static contact => contact.Response is { HasCluster: true }) is { } foreignContact
            ? $"a cluster exists at {foreignContact.Address}, which it does not join because its own discovery (Peers) does not lead there"
        : _discovery.FailureReason;

    // While discovery is down, keep using the addresses of current peers, so that an existing cluster survives the outage.
    private bool IsPeerDuringOutage(string address) => _connectionPlanner.HasPeerAt(address) && _discovery.IsDiscoveryDown(_nowTick);

    // An incoming probe can only make this node probe the sender, and delay a bootstrap until the sender has responded.
    private void HandleProbe(PeerReport request, string ownAddress)
    {
        _addressTracker.OnProbeReceived(request.Route, ownAddress);
        RaftStatus status = _host.Status;
        (bool hasNoCluster, bool isDiscovered) = (!HasCluster(status), _discovery.IsDiscovered(request, _nowTick));
        bool isRelevant = isDiscovered || (hasNoCluster && !request.HasCluster)
            || (request.Route?.IsDiscovered ?? (!hasNoCluster || IsLegacyProbeRecent()));
        if ((isRelevant ? _contacts.RecordAdvertised(request, _nowTick) : _contacts.Find(request.Address)) is { } contact)
        {
            bool requestsJoin = request.JoinTarget == _options.Self && !status.Configuration.IsMember(request.Node);
            contact.IsProbeDue |= requestsJoin || HasChanged(request, contact.Response);
            if (request.HasCluster && contact.Response?.RunId == request.RunId && !contact.Response.HasCluster)
                contact.Response = null;
        }

        if (hasNoCluster)
            HandleReportWithoutCluster(request, isDiscovered: false, status);
        if (isDiscovered || request.Route is { IsDiscovered: true })
            ReportConflict(request, status);
    }

    // Release 4ad1ca47 does not say why it probes, and keeps probing any address that once responded. Its probes therefore count only for a limited
    // time, so that they cannot delay a bootstrap forever.
    private bool IsLegacyProbeRecent() => _nowTick - (_firstLegacyProbeTick ??= _nowTick) < PeerContactTable.RetentionTicks;

    private void HandleResponse(PeerContact contact, PeerReport report)
    {
        RaftStatus status = _host.Status;
        bool hasNoCluster = !HasCluster(status);
        _addressTracker.Invalidate(contact.Address);
        if (report.Node == status.Leader)
            _probedLeaderAddress = contact.Address;
        if (contact.IsDiscovered || (hasNoCluster && !report.HasCluster))
        {
            // Probe the advertised address too. If this node has reached itself there, that earlier response is enough.
            contact.LastSeenAtTick = hasNoCluster ? _nowTick : contact.LastSeenAtTick;
            PeerContact? advertisedContact = hasNoCluster || report.Address != contact.Address ? _contacts.RecordAdvertised(report, _nowTick) : null;
            advertisedContact?.IsProbeDue |= advertisedContact.Response is { } previousResponse && previousResponse.RunId != report.RunId
                && previousResponse.RunId != _options.RunId
                && contact.SuccessStreak == 1;
        }

        if (hasNoCluster)
            HandleReportWithoutCluster(report, contact.IsDiscovered, status);
        if (IsOtherCluster(report, status) || report.Node == _options.Self)
        {
            if (contact.IsDiscovered)
                ReportConflict(report, status);
            return;
        }

        if (report.Address == contact.Address)
            OnPeerReached(contact, report, status);
        else if (contact.IsDiscovered)
            _discovery.RecordReferral(report.Node, report.Address, _nowTick);
        if (contact.IsDiscovered && report.HasCluster)
            _discovery.RecordReferral(report.Leader, report.LeaderAddress, _nowTick);
    }

    private void HandleReportWithoutCluster(PeerReport other, bool isDiscovered, RaftStatus status)
    {
        foreach (string address in other.KnownAddresses)
            _contacts.RecordMention(address, _nowTick);
        if (other.HasCluster && (isDiscovered || other.ClusterIdentity == _bootstrapper.BoundProposal?.Identity)
            && _firstClusterReport is not { ClusterIdentity: not 0 })
            _firstClusterReport = other;
        if ((other.HasCluster || other.IsProposalStarted) && other.BootstrapProposal is { } startedProposal
            && (ClusterIdentityOf(status) == 0 || ClusterIdentityOf(status) == startedProposal.Identity))
        {
            _bootstrapper.OnPeerBootstrapped(BuildReport(status), startedProposal);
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
            : contact.IsDiscovered || other.Route is { IsDiscovered: true, IsSenderUnlisted: true };
        if (isSameDeployment)
            _connectionPlanner.RecordSeen(other.Node, other.Address, _nowTick);
        bool isCompatible = !other.HasCluster || other.ClusterIdentity == ClusterIdentityOf(status);
        if (isLeader && other.JoinTarget == _options.Self && isCompatible && !status.Configuration.IsMember(other.Node))
            _admission.RecordJoinRequest(other, _nowTick);
    }

    private void ReportConflict(PeerReport other, RaftStatus status)
    {
        if (IsOtherCluster(other, status))
            _host.ReportClusterMismatch(
                HasCluster(status) ? BuildReport(status) with { Address = _addressTracker.BestAddress } : _firstClusterReport!, other);
        else if (IdentityConflictDetector.AreDuplicates((other.Node, other.RunId), (_options.Self, _options.RunId)))
            _host.ReportDuplicateNodeId(other);
    }

    // Logged once, after discovery has responded and its addresses have had time to respond.
    private void LogSkippedPeers()
    {
        if (_hasLoggedSkippedPeers || _discovery.FailureReason.Length > 0 || _nowTick < LookupIntervalTicks)
            return;
        _hasLoggedSkippedPeers = true;
        if (_connectionPlanner.UnverifiedAddresses.Count > 0)
            _host.Log(DiscoveryLogKind.Decision, WaitReasonReporter.DescribeSkippedPeers(_connectionPlanner.UnverifiedAddresses));
    }

    // Returns a description of what the node is waiting for.
    private string SearchForLeader(RaftStatus status)
    {
        PeerReport localReport = BuildReport(status) with { Address = _addressTracker.BestAddress };
        if (!localReport.HasCluster && _firstClusterReport is null)
            return _bootstrapper.Step(localReport, _nowTick);

        foreach (NodeId member in status.Configuration.Members())
        {
            if (member == _options.Self
                ? _discovery.IsDiscoveryDown(_nowTick)
                : status.Configuration.IsVoter(member) && !_connectionPlanner.IsUnverified(member))
                _contacts.RecordMention(status.Configuration.AddressOf(member) ?? "", _nowTick);
        }

        PeerReport[] reports =
        [
            .. _contacts.All.Where(contact => contact.Response is { } report
                && (contact.IsDiscovered || (localReport.HasCluster && _connectionPlanner.AddressOf(report.Node) == contact.Address)))
                .Select(static contact => contact.Response!),
        ];
        PeerReport[] sameClusterReports = [.. reports.Where(report => report.Node != localReport.Node && IsSameCluster(report, status))];
        if (!localReport.HasCluster && reports.Any(report => IsOtherCluster(report, status)))
        {
            _joinTarget = NodeId.None;
            return "Discovery leads to two different clusters, so it joins neither.";
        }

        PeerReport? leader = sameClusterReports.Where(static node => node.Leader == node.Node).MaxBy(static node => node.LastLogPosition);
        RequestJoin(leader, status);
        if (leader is not null && !leader.SupportedFormats.Overlaps(_options.SupportedFormats))
            return $"The leader at {leader.Address} supports log format {leader.SupportedFormats}, "
                + $"but this build supports {_options.SupportedFormats}.";
        if (localReport.HasCluster)
        {
            return string.Join(
                ' ', TroubleshootingHints(sameClusterReports).Prepend(
                    _waitReasonReporter.DescribeNoLeader(status.Configuration, [localReport, .. sameClusterReports], _nowTick)));
        }
        return leader is not null
            ? $"It waits to be added by the leader, {PeerFormatter.FormatMember(leader.Node, leader.Address)}. "
                + $"{WaitReasonReporter.AddressAdvice(localReport)}"
            : sameClusterReports.Length > 0
                ? $"It waits for the cluster at {PeerFormatter.FormatList(sameClusterReports, static node => node.Address)} to elect a leader."
            : WaitReasonReporter.DescribeObjection(localReport);
    }

    private IEnumerable<string> TroubleshootingHints(PeerReport[] sameClusterReports)
    {
        if (sameClusterReports.FirstOrDefault(node => !_contacts.IsReachable(node)) is { } unreachableNode)
            yield return WaitReasonReporter.DescribeUnreachable(unreachableNode);
        if (_connectionPlanner.SkippedPeers.Any())
            yield return WaitReasonReporter.DescribeSkippedPeers([.. _connectionPlanner.SkippedPeers]);
        if (_discovery.FailureReason.Length > 0)
            yield return $"Discovery is incomplete: {_discovery.FailureReason}.";
    }

    private void RequestJoin(PeerReport? leader, RaftStatus status)
    {
        if (leader is null || leader.Node == _joinTarget)
            return;
        _joinTarget = leader.Node;
        foreach (PeerContact contact in _contacts.All.Where(contact => contact.Response?.Node == _joinTarget))
            contact.IsProbeDue = true;
        if (!status.Configuration.IsMember(_options.Self))
        {
            _host.Log(DiscoveryLogKind.Decision,
                $"Requesting to join the cluster whose leader is {PeerFormatter.FormatMember(leader.Node, leader.Address)}.");
        }
    }

    private void SendDueProbes(RaftStatus status, bool needsLeader, PeerContact? movedLeader)
    {
        _discovery.StartLookupIfDue(_nowTick, needsLeader ? LookupIntervalTicks : LeaderProbeIntervalTicks);
        PeerReport? request = null;
        foreach (PeerContact contact in _contacts.All)
        {
            if (contact.IsProbing || !(needsLeader || contact == movedLeader ? ShouldProbe(contact) : ShouldProbeWithLeader(contact, status)))
                continue;
            (contact.IsProbing, contact.IsProbeDue, contact.ProbedAtTick, contact.BindingCountAtProbe) =
                (true, false, _nowTick, _bootstrapper.BindingCount);
            ProbeRoute route = new(_discovery.IsDiscovered(null, contact.Address, _nowTick) || IsPeerDuringOutage(contact.Address))
            {
                DialedAddress = contact.Address,
                RunIdBehindNat = _contacts.FindRunIdBehindNat(contact),
            };
            _host.SendProbe(contact.Address, (request ??= BuildReport(status)) with { Route = route });
        }
    }

    // Requires several responses in a row, because a load balancer sends only some probes to this node, and the rest to other replicas.
    private bool IsSelf(PeerContact contact) =>
        contact is { IsLoadBalanced: false, SuccessStreak: >= SelfResponseStreakMin } && contact.Response?.RunId == _options.RunId;

    private bool ShouldProbe(PeerContact contact)
    {
        bool isSelfOrConnected = IsSelf(contact) || _connectionPlanner.IsConnectedAt(contact.Address);
        return contact.IsProbeDue || _nowTick - contact.ProbedAtTick >= (isSelfOrConnected ? ConnectedProbeIntervalTicks : ProbeIntervalTicks);
    }

    // A follower probes only addresses that belong to no member, such as a load balancer's.
    private bool ShouldProbeWithLeader(PeerContact contact, RaftStatus status)
    {
        if (status.Role != Role.Leader && status.Configuration.Addresses.ToArray().Any(member => member.Address == contact.Address))
            return false;
        int intervalTicks = IsSelf(contact) ? PeerContactTable.RetentionTicks : LeaderProbeIntervalTicks;
        return contact.IsProbeDue
            || (_nowTick - contact.ProbedAtTick >= intervalTicks && _nowTick - contact.LastSeenAtTick <= LeaderProbeIntervalTicks
                && !_connectionPlanner.IsConnectedAt(contact.Address));
    }

    // Forgets all probe results when probing stops. They would be stale by the time that this node loses its leader and needs them.
    private void ResetContacts()
    {
        foreach (PeerContact contact in _contacts.All)
            contact.Reset();
    }
}
